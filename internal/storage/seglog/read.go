package seglog

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"sort"

	"github.com/raftsman/raftsman/internal/model/record"
)

const minEpoch = math.MinInt32

// Read returns whole batches from the one that holds offset (or, if none does,
// the next one) on: at most maxBytes, of one segment, none that begins at or
// above limit. If minOneBatch, the first is returned whatever its length. For
// an offset that is the next one, or not below limit, the Data is empty.
//
// Every header is checked before it is returned, and the CRC of what comes from
// a file. What lies before damage is returned; a DamageError means that the file
// is not what was written from the batch that was asked for on. Offsets outside
// of the log are ErrOutOfRange.
func (l *Log) Read(offset int64, maxBytes int, minOneBatch bool, limit int64) (Data, error) {
	for {
		x, from, ok, err := l.locate(offset, limit)
		if err != nil || !ok {
			return Data{}, err
		}
		d, err := l.readSegment(x, from, offset, min(max(maxBytes, 0), 1<<30), minOneBatch, limit)
		if err != nil {
			if l.outdated(x.seg) {
				continue // it became obsolete under us: say what that means
			}
			l.report(x.seg, err)
			return Data{}, err
		}
		return d, nil
	}
}

// place is a batch's position in a segment, and its base offset.
type place struct{ pos, offset int64 }

// locate returns the segment that holds offset and a place in it at or before
// the batch, from memory alone if it can: from.pos is -1 if it can't. ok is
// false when there is nothing to read yet.
func (l *Log) locate(offset, limit int64) (x extent, from place, ok bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed() {
		return x, from, false, ErrClosed
	}
	if offset < l.start || offset > l.next {
		return x, from, false, fmt.Errorf("read at %d of [%d, %d): %w", offset, l.start, l.next, ErrOutOfRange)
	}
	i := firstFrom(l.segs, offset)
	if offset == l.next || offset >= limit || i == len(l.segs) || l.segs[i].bytes == 0 {
		return x, from, false, nil
	}
	s := l.segs[i]
	x, from = s.extentLocked(), place{pos: -1}
	if x.entries == nil {
		x.entries, _ = l.w.indexes.Get(s)
	}
	if len(x.entries) > 0 {
		e := byOffset(x.entries, s.base, max(offset, s.base))
		from = place{int64(e.pos), s.base + int64(e.rel)}
	}
	// What is in memory is better, even if the walk to the batch is longer.
	for k := len(s.chunks) - 1; k >= 0; k-- {
		c := s.chunks[k]
		if c.refs.Load() == 0 || c.first >= 0 && c.first <= from.pos {
			break
		}
		if c.first >= 0 && c.firstOffset <= offset {
			from = place{c.first, c.firstOffset}
			break
		}
	}
	return x, from, true, nil
}

// outdated says whether the segment was given up.
func (l *Log) outdated(s *segment) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return s.obsolete || l.closed()
}

func (l *Log) readSegment(x extent, from place, offset int64, maxBytes int, minOne bool, limit int64) (Data, error) {
	if from.pos < 0 {
		var err error
		if x.entries, err = l.index(x); err != nil {
			return Data{}, err
		}
		e := byOffset(x.entries, x.seg.base, max(offset, x.seg.base))
		from = place{int64(e.pos), x.seg.base + int64(e.rel)}
	}
	want := l.lastHeader(x, from.pos+l.interval+int64(maxBytes), limit) + record.BatchHeaderLen - from.pos
	for {
		v, short := l.viewPart(x, from.pos, min(x.end, from.pos+max(want, 0)))
		need, err := v.pick(x, from, offset, int64(maxBytes), minOne, limit, short)
		if v.size > 0 && err != nil {
			// Good batches come before it. Whoever asks for what is behind them is
			// told; that there is damage is known now.
			if !l.outdated(x.seg) {
				l.report(x.seg, err)
			}
			return Data{v: v}, nil
		}
		if err == nil && need == 0 {
			if v.size == 0 {
				v.release()
				return Data{unfit: v.unfit}, nil
			}
			v.detachIfSmall()
			return Data{v: v}, nil
		}
		v.release()
		if err != nil {
			return Data{}, err
		}
		want = need - from.pos
	}
}

// lastHeader bounds the position of the last batch header that a read needs, if the read stops at
// the position pos or the offset limit. A batch begins less than one interval after an index entry,
// so the body of a large batch that will not be returned is not read.
func (l *Log) lastHeader(x extent, pos, limit int64) int64 {
	n := sort.Search(len(x.entries), func(i int) bool {
		return int64(x.entries[i].pos) > pos || x.seg.base+int64(x.entries[i].rel) > limit
	})
	switch {
	case n == 0:
		return pos
	case n == len(x.entries) && x.end <= pos && limit > x.last:
		return x.end
	}
	return min(pos, int64(x.entries[n-1].pos)+l.interval)
}

// pick cuts the view, which begins with the batch at from, to what Read
// returns. need is the position up to which the view has to reach for that;
// 0: it was enough. short says why the view can't reach further, if so. With an
// error the view is cut to the good batches before it, if any.
func (v *view) pick(x extent, from place, offset, maxBytes int64, minOne bool, limit int64, short error) (need int64, err error) {
	w := walker{seg: x.seg.name, pos: from.pos, end: x.end, last: x.last, next: from.offset, exact: true, epoch: minEpoch}
	indexed := x.entriesAfter(from.pos)
	var buf [record.BatchHeaderLen]byte
	begin, end := int64(-1), from.pos
	last := from.pos                     // where the batch before end begins
	next, lastNext := int64(0), int64(0) // the offsets behind end, and behind last
	for w.pos < x.end && err == nil {
		pos := w.pos
		if x.end-pos < record.BatchHeaderLen {
			err = x.seg.damage(pos, "no room for a batch header")
			break
		}
		if pos+record.BatchHeaderLen > v.end() {
			reach := min(x.end, begin+maxBytes)
			if begin < 0 {
				reach = min(x.end, pos+record.BatchHeaderLen+max(maxBytes, scanAhead))
			} else if last > from.pos { // no CRC covers the last batch's offset, so this header must confirm it
				reach = max(reach, pos+record.BatchHeaderLen)
			}
			if reach <= v.end() {
				break
			}
			if short == nil {
				return reach, nil
			}
			err = short
			break
		}
		h := v.header(pos, &buf)
		base := h.BaseOffset()
		if err = w.check(h); err != nil {
			end, next = last, lastNext // its length or its offset may be what is wrong
			break
		}
		if indexed, err = x.checkOffset(indexed, pos, base); err != nil {
			break
		}
		if base >= limit {
			break
		}
		if w.next <= offset {
			continue // wholly below
		}
		if begin < 0 {
			begin, end, last = pos, pos, pos
		}
		if w.pos-begin > maxBytes && !(minOne && pos == begin) {
			if pos == begin {
				v.unfit = int(w.pos - pos)
			}
			break
		}
		if w.pos > v.end() {
			if err = cmp.Or(short, x.checkLength(pos, w.pos)); err == nil {
				reach := max(w.pos, begin+maxBytes)
				if pos > from.pos {
					reach += record.BatchHeaderLen // as above
				}
				return min(x.end, reach), nil
			}
			break
		}
		last, lastNext, end, next = pos, next, w.pos, w.next
	}
	if begin < 0 {
		begin, end = from.pos, from.pos
	}
	if good, before, bad := v.verify(x.seg.name, begin, end); bad != nil {
		end, next, err = good, before, bad
	}
	v.next = next
	v.cut(begin, end)
	return 0, err
}

// checkLength refuses a batch at [pos, end) that overlaps the next one in the index. A corrupt length
// would otherwise make each reader load up to a whole segment before the CRC fails.
func (x extent) checkLength(pos, end int64) error {
	later := x.entriesAfter(pos)
	if len(later) == 0 || end <= int64(later[0].pos) {
		return nil
	}
	return x.seg.damage(pos, fmt.Sprintf("batch of %d bytes, another begins after %d", end-pos, int64(later[0].pos)-pos))
}

// checkOffset compares the batch at pos with the next index entry, if that is its own, and returns the
// remaining entries. Nothing else shows that a base offset has moved within a gap.
func (x extent) checkOffset(entries []indexEntry, pos, base int64) ([]indexEntry, error) {
	if len(entries) == 0 || int64(entries[0].pos) != pos {
		return entries, nil
	}
	if want := x.seg.base + int64(entries[0].rel); base != want {
		return nil, x.seg.damage(pos, fmt.Sprintf("batch begins at offset %d, expected %d", base, want))
	}
	return entries[1:], nil
}

func (x extent) entriesAfter(pos int64) []indexEntry {
	return x.entries[sort.Search(len(x.entries), func(i int) bool { return int64(x.entries[i].pos) > pos }):]
}

// scanAhead is how far a walk to a batch looks at least when it goes on.
const scanAhead = 64 << 10

// view holds the bytes [pos, end) of a segment, which must be published: from
// the tail what is there, the rest from the file.
func (l *Log) view(x extent, pos, end int64) (*view, error) {
	v, err := l.viewPart(x, pos, end)
	if err != nil {
		v.release()
		return nil, err
	}
	return v, nil
}

// viewPart is view, but with an error the view has what comes before it.
func (l *Log) viewPart(x extent, pos, end int64) (*view, error) {
	s := x.seg
	v := newView(pos)
	var tailRoom [8]*chunk
	tail := tailRoom[:0] // newest first

	l.mu.Lock()
	fileEnd, written := end, s.written
	n := sort.Search(len(s.chunks), func(i int) bool { return s.chunks[i].start >= end })
	for n--; n >= 0 && fileEnd > pos && s.chunks[n].tryRetain(); n-- {
		c := s.chunks[n]
		tail = append(tail, c)
		fileEnd = c.start
	}
	err := l.alive()
	l.mu.Unlock()

	switch {
	case pos < fileEnd && fileEnd > written:
		// Only the end of the log takes away what was not written.
		err = fmt.Errorf("read segment %d in %s: %w", s.base, l.dir, cmp.Or(err, ErrClosed))
	case !errors.Is(err, ErrClosed):
		err = v.addFile(s, pos, fileEnd)
	}
	for i := len(tail) - 1; i >= 0; i-- {
		c := tail[i]
		if err != nil {
			c.release()
			continue
		}
		to := end
		if i > 0 {
			to = tail[i-1].start
		}
		v.add(c, max(pos, c.start), to)
	}
	return v, err
}
