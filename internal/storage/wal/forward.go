package wal

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
)

// copyForward copies what is live in the oldest file to the head, when that is
// worth it and possible, so that the file can be recycled.
func (c *committer) copyForward() {
	l := c.log
	for c.forward {
		r := l.gather(min(c.copyRoom(), c.limit.bytes), c.credit)
		if r == nil || !c.fill(r) {
			c.forward = false
			return
		}
		size := r.size
		c.credit -= size / r.rate
		if err := c.commit([]*request{r}); err != nil {
			c.forward = false
			return
		}
		l.mu.Lock()
		l.copied += uint64(size)
		busy := len(l.queue) > l.lazies
		l.mu.Unlock()
		if busy { // the rest after the next batch
			return
		}
	}
}

// headroom is what the log keeps below its limit for files that are on their way:
// the next one, one that copies fill, and one that is being released.
func (o *Options) headroom() int64 {
	return min(max(o.SizeLimit/4, 3*o.FileSize), o.SizeLimit/2)
}

// forwardAbove is how much the begun files may take before live frames of the
// oldest one are copied forward.
func (o *Options) forwardAbove() int64 {
	return max(o.SizeLimit-o.headroom()-o.FileSize-o.reserveSize(), 2*o.FileSize)
}

const (
	// copyBytes is what one copy holds at most, so that appends need not wait long.
	copyBytes = 8 << 20
	// aloneShare of a file is the most that is copied to let go of empty or sparse files
	// behind it while the log is small anyway.
	aloneShare = 16
	// sparseFrames is the most that a sparse file has live. Each is a read that appends wait for.
	sparseFrames = 512
	// tightShare of a file is the most that is copied to give it back to a full disk.
	tightShare = 4
)

// worthFreeing reports whether a small copy frees the oldest file, and the next one needs little more. A group
// that is written slowly would otherwise keep the log full of nearly empty files.
func (o *Options) worthFreeing(oldest, next *logFile) bool {
	little := o.maxRequest() / aloneShare
	return oldest.liveBytes <= little && (next.live == 0 || oldest.live <= sparseFrames && next.liveBytes <= little)
}

// gather decides what to copy next, if anything. Nothing is in flight while it
// runs, since the committer calls it; what is queued comes after the copy.
//
// While all that is live takes no more than half of forwardAbove, copying pays and
// comes to an end: a turn through the whole log leaves it half full at most. When
// more is live it is the groups' owners who have to take snapshots; see
// Stats.PinnedBy. Groups at rest do not count for that: they may have no owner.
//
// What is copied is bounded by what was appended (credit): else groups whose live
// entries take most of a small log would have it copied round and round. Without
// credit the log grows instead.
func (l *Log) gather(room, credit int64) *request {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := 0
	for i < len(l.files)-1 && l.files[i].live == 0 { // on its way out
		i++
	}
	if i == len(l.files)-1 {
		return nil
	}
	oldest, size, live, rate := l.files[i], int64(0), int64(0), int64(1)
	for _, f := range l.files[i:] {
		size += f.size
		live += f.liveBytes
	}
	switch {
	case l.noSpace != nil && l.next == nil && oldest.liveBytes > l.copyableLocked(oldest):
		return nil
	case l.purgeCopiesLocked(oldest):
		rate = math.MaxInt64 // it takes no credit
	case l.tight && oldest.liveBytes <= l.opts.maxRequest()/tightShare:
	case size > l.opts.forwardAbove():
		if rate = l.rateLocked(live, credit); rate == 0 {
			l.tooSmallLocked(live, credit)
			return nil
		}
	case len(l.files)-i < 4 || !l.opts.worthFreeing(oldest, l.files[i+1]):
		return nil
	}
	r := newRequest(nil, opForward)
	limit := min(room, copyBytes)
	for _, id := range slices.Sorted(maps.Keys(l.groups)) {
		if !r.gatherGroup(l.groups[id], oldest.seq, &limit) {
			break
		}
	}
	if len(r.copies) == 0 { // what pins the file is a removal still queued
		r.recycle()
		return nil
	}
	for i, c := range r.copies {
		r.copies[i].round = l.age.roundOfCopy(c.group, c.index)
	}
	r.rate = rate
	return r
}

// restRate is the rate while groups at rest hold most of the log: nobody may ever
// release that, and at a rate of 1 the log would grow to twice as much.
const restRate = 4

// rateLocked is how many bytes are copied for one of credit; 0: nothing is. Groups are
// at rest when others have appended a quarter of forwardAbove since they last did.
func (l *Log) rateLocked(live, credit int64) int64 {
	above, rest := l.opts.forwardAbove(), int64(0)
	for _, g := range l.groups {
		if int64(l.written-l.copied-g.wrote) > above/4 {
			rest += g.liveLocked()
		}
	}
	switch {
	case live-rest > above/2 || credit <= 0:
		return 0
	case rest > above/2:
		return restRate
	}
	return 1
}

// copyableLocked is how much may be live in a file that is copied on a full disk: the
// copy has to let go of the file, which makes room, and to leave some for votes. A shared
// file may make no room, so its copy takes only a part of what votes can spare.
func (l *Log) copyableLocked(oldest *logFile) int64 {
	f := l.files[len(l.files)-1]
	if oldest.shared {
		return (f.size - f.end - l.voteRoomLocked()/2) / 2
	}
	return max(l.voteRoomLocked()/2, f.size-f.end-l.voteRoomLocked())
}

// copyRoom is what one copy may take: what is left of the current file, unless
// that is hardly anything. A copy that did not fit would leave it unused.
func (c *committer) copyRoom() int64 {
	if room := c.room(); room > c.log.opts.maxRequest()/aloneShare {
		return room
	}
	return c.log.opts.maxRequest()
}

// earn gives credit for bytes that were appended, up to a log's worth.
func (c *committer) earn(bytes int64) { c.credit = min(c.credit+bytes, c.log.opts.SizeLimit) }

// warnAgain is how long the log says nothing more of a limit that is too small.
const warnAgain = 10 * time.Minute

// tooSmallLocked says, now and then, that the limit is too small for what the
// groups keep.
func (l *Log) tooSmallLocked(live, credit int64) {
	if used := l.usedLocked(); used > l.opts.SizeLimit {
		jobs.WALSize.Note(l.opts.Board, nil, fmt.Errorf("it has %d of %d bytes", used, l.opts.SizeLimit))
	}
	if l.usedLocked() <= l.opts.SizeLimit || time.Since(l.warned) < warnAgain {
		return
	}
	l.warned = time.Now()
	l.opts.Logger.Warn("the write-ahead log exceeds its size limit", "do", "raise --wal-size-limit",
		"limit", l.opts.SizeLimit, "size", l.usedLocked(), "live", live, "groups", len(l.groups), "copied", l.copied, "credit", credit)
}

// gatherGroup notes what to copy of one group, within a limit of bytes that it
// counts down; false when that is used up. At least one frame is taken.
func (r *request) gatherGroup(g *Group, oldest uint64, limit *int64) bool {
	note := func(c copied) bool {
		*limit -= int64(c.from.size)
		if *limit < 0 && len(r.copies) > 0 {
			return false
		}
		r.copies = append(r.copies, c)
		return true
	}
	if g.vote.size > 0 && g.vote.seq == oldest && !note(copied{group: g, kind: KindVote, from: g.vote.place}) {
		return false
	}
	for _, key := range slices.Sorted(maps.Keys(g.stable)) {
		if v := g.stable[key]; v.seq == oldest && !note(copied{group: g, kind: KindStable, key: key, from: v.place}) {
			return false
		}
	}
	for i, s := range g.slots {
		if s.seq != oldest {
			if g.scattered {
				continue
			}
			break // the others are in later files
		}
		c := copied{group: g, kind: KindMoved, index: g.first + uint64(i), from: place{seq: s.seq, off: s.off, size: s.size}}
		if !note(c) {
			return false
		}
	}
	return true
}

// fill adds the frames to be copied: votes and values from memory, since no snapshot
// would ever free a file with one that can't be read, and entries as they are read and
// checked. It gives the request back and returns false when one can't be read: its group
// then keeps the file, and reads of the entry say what is wrong.
func (c *committer) fill(r *request) bool {
	l := c.log
	for _, cp := range r.copies {
		h := frameHeader{kind: cp.kind, group: cp.group.id, index: cp.index}
		if cp.kind != KindMoved {
			l.fillValue(r, h, cp)
			continue
		}
		l.mu.Lock()
		f := l.fileLocked(cp.from.seq) // stays: only the committer makes frames dead
		l.mu.Unlock()
		frame, err := f.read(int64(cp.from.off), int64(cp.from.size))
		same := frame.Kind == KindMoved || frame.Kind == KindEntry
		if err == nil && (!same || frame.Group != h.group || frame.Index != cp.index) {
			err = &DamageError{File: f.path, Offset: int64(cp.from.off), Reason: "another frame is in its place"}
		}
		if err != nil {
			l.opts.Logger.Error("can't copy a frame within the write-ahead log; its file stays",
				"group", h.group, "index", cp.index, "err", err)
			if l.opts.OnUnreadable != nil {
				l.opts.OnUnreadable(h.group, cp.index, err)
			}
			r.recycle()
			return false
		}
		h.typ, h.term, h.at = frame.Type, frame.Term, frame.AppendedAt
		r.add(h, frame.Data, frame.Extensions)
	}
	return true
}

// fillValue adds a vote or a value. Only the committer changes them.
func (l *Log) fillValue(r *request, h frameHeader, c copied) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c.kind == KindVote {
		h.term = c.group.term
		r.add(h, c.group.vote.bytes, nil)
		return
	}
	r.add(h, []byte(c.key), c.group.stable[c.key].bytes)
}

// movedLocked takes over one copied frame, unless what it copies was removed or
// replaced meanwhile: then nothing needs the copy.
func (l *Log) movedLocked(c copied, part part, to place) {
	g := c.group
	switch c.kind {
	case KindVote:
		if g.vote.place == c.from {
			g.vote.place = to
			l.pinLocked(to)
			l.unpinPlaceLocked(c.from)
		}
	case KindStable:
		if v, ok := g.stable[string(part.data)]; ok && v.place == c.from {
			v.place = to
			g.stable[string(part.data)] = v
			l.pinLocked(to)
			l.unpinPlaceLocked(c.from)
		}
	case KindMoved:
		if f := l.fileLocked(to.seq); len(part.data) > 0 {
			f.records = earlier(f.records, c.round)
		}
		if len(g.slots) == 0 || c.index < g.first || c.index > g.lastLocked() {
			return
		}
		s := &g.slots[c.index-g.first]
		if (place{seq: s.seq, off: s.off, size: s.size}) != c.from {
			return
		}
		s.seq, s.off = to.seq, to.off
		g.scattered = true
		l.pinLocked(to)
		l.unpinPlaceLocked(c.from)
	}
}
