package seglog

import (
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/storage/iosched"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// An Origin is a durable copy of a batch in another file, whose blocks a segment may share.
type Origin interface {
	// Offset returns where the batch begins in that file.
	Offset() int64
	// CloneTo has target share whole pages of the batch, which begin after skip, at the offset at. After
	// false, the range holds anything.
	CloneTo(target vfs.File, at, skip, bytes int64) bool
}

// sharedPages are the pages [from, to) of a segment that are equal to those of an Origin.
type sharedPages struct {
	origin   Origin
	batch    int64 // where the batch begins in the segment
	from, to int64
}

// noteOriginLocked has the pages of a batch cloned that it fills alone and that Append does not change. That needs
// the same alignment in both files. A volume that is nearly full clones nothing, so that the write-ahead log has
// files of its own again when space runs out.
func (s *segment) noteOriginLocked(origin Origin, pos, size int64) {
	if origin == nil || (origin.Offset()-pos)%pageSize != 0 || s.log.w.ledger.NearlyFull() {
		return
	}
	s.shared = append(s.shared, sharedPages{origin: origin, batch: pos, from: pageAbove(pos + record.AssignedLen), to: pageBelow(pos + size)})
}

// forgetOriginsLocked drops what is in the file.
func (s *segment) forgetOriginsLocked() {
	for len(s.shared) > 0 && s.shared[0].to <= s.written {
		s.shared = s.shared[1:]
	}
	if len(s.shared) == 0 {
		s.shared = nil
	}
}

// cloneAndWrite puts a job's bytes into its open file, in order. It writes whatever cannot be cloned.
func (l *Log) cloneAndWrite(j *writeJob) error {
	pos := j.from
	for _, pages := range j.shared {
		from, to := max(pages.from, pageAbove(j.from)), min(pages.to, pageBelow(j.to))
		if from >= to {
			continue
		}
		if err := l.writeRange(j, pos, from); err != nil {
			return err
		}
		pos = from
		if pages.origin.CloneTo(j.seg.file, from, from-pages.batch, to-from) {
			pos = to
			j.seg.uncached.Store(true)
			l.cost.Add(iosched.OpBytes)
		}
	}
	return l.writeRange(j, pos, j.to)
}

func pageAbove(pos int64) int64 { return pageBelow(pos + pageSize - 1) }
func pageBelow(pos int64) int64 { return pos &^ (pageSize - 1) }

// An End is where a log goes on. It foretells the positions of batches that have not been appended yet.
type End struct{ bytes, segmentBytes int64 }

// End returns the log's present end.
func (l *Log) End() End {
	l.mu.Lock()
	defer l.mu.Unlock()
	end := End{segmentBytes: l.segmentBytes}
	if n := len(l.segs); n > 0 && !l.segs[n-1].sealed {
		end.bytes = l.segs[n-1].bytes
	}
	return end
}

// Add moves the end past a batch, and returns the batch's probable position in its segment.
func (e *End) Add(size int64) (pos int64) {
	if e.bytes+size > e.segmentBytes {
		e.bytes = 0
	}
	pos = e.bytes
	e.bytes += size
	return pos
}
