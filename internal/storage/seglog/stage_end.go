package seglog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// StageEnd fetches what the log's active segment lacks of the same one in st, and writes it behind
// the file's end, durably. Stage then leaves that segment where it is. Replicas have the same
// bytes, so these are the ones that the log would write there itself; until it is opened at st it
// does not know of them.
//
// The pin's State must be durable. StageEnd does nothing where the segments do not fit together.
func (p *Pin) StageEnd(st State, fetch Fetch, readBytes int64) error {
	defer p.log.tell()
	if len(p.st.Segments) == 0 || p.st.Sealed {
		return nil
	}
	l, have := p.log, p.st.Segments[len(p.st.Segments)-1]
	want, ok := st.Segment(have.Base)
	seg := p.segs[have.key()].seg
	if !ok || want.key() != have.key() || seg.standsIn {
		return nil
	}
	l.mu.Lock()
	if seg.ahead.Bytes > have.Bytes {
		have = seg.ahead
	}
	l.mu.Unlock()
	f, err := l.fs.OpenWrite(seg.name)
	if err != nil {
		return nil // Stage fetches all of it
	}
	fits, err := l.writeEnd(endFile{f, seg}, have, want, fetch, readBytes)
	if err = errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("stage the end of segment %d in %s: %w", have.Base, l.dir, err)
	}
	if fits {
		l.mu.Lock()
		seg.ahead = want
		l.mu.Unlock()
	}
	return nil
}

// writeEnd reports whether the file is that of want now.
func (l *Log) writeEnd(f endFile, have, want SegmentInfo, fetch Fetch, readBytes int64) (bool, error) {
	size, err := f.Size()
	if err != nil || size < have.Bytes || size > want.Bytes {
		return false, err
	}
	if have.Bytes == want.Bytes {
		return have == want, nil
	}
	s := stager{ledger: l.w.ledger, buf: make([]byte, min(want.Bytes-have.Bytes, readBytes))}
	crc, err := s.copy(f, func(b []byte, off int64) (int, error) { return fetch(want.Base, b, off) }, have.Bytes, want.Bytes, have.CRC)
	if err != nil || crc != want.CRC {
		return false, err
	}
	if err := f.Sync(); err != nil {
		return false, l.failSync(err) // what the log has written may be lost with it
	}
	return true, nil
}

// endFile never writes over what the log has written meanwhile.
type endFile struct {
	vfs.File
	seg *segment
}

func (f endFile) WriteAt(b []byte, off int64) (int, error) {
	l := f.seg.log
	l.wmu.Lock()
	defer l.wmu.Unlock()
	if err := l.alive(); err != nil {
		return 0, err
	}
	skip := min(max(f.seg.written-off, 0), int64(len(b)))
	n, err := f.File.WriteAt(b[skip:], off+skip)
	return int(skip) + n, err
}

// Covers says whether the log can be opened at st without a Stage, as long as it is pinned.
func (p *Pin) Covers(st State) bool {
	return !slices.ContainsFunc(st.Segments, func(info SegmentInfo) bool { return !p.keeps(info) })
}
