package partition

import (
	"sort"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// timestampSlack is how far a record may be dated after its arrival before its timestamp counts as wrong.
const timestampSlack = time.Second

// older reports whether a segment has reached an age, by its timestamps or by the arrival of its records.
// A restart or a move can renew a file's time. So a segment that is dated ahead is also as old as the next
// one or, if it is active, as its first batch.
func (l tierLayout) older(seg seglog.SegmentInfo, age time.Duration) bool {
	if age <= 0 {
		return age == 0
	}
	all, cutoff := l.log.Segments, l.now.Add(-age).UnixMilli()
	activeIsOld := l.active.since > 0 && l.active.since < cutoff
	for _, s := range all[sort.Search(len(all), func(i int) bool { return all[i].Base >= seg.Base }):] {
		if s.MaxTimestamp < cutoff || s.Base < l.active.base && activeIsOld {
			return true
		}
		if written := l.writtenAt(s); written < cutoff || s.MaxTimestamp <= written+timestampSlack.Milliseconds() {
			return written < cutoff
		}
	}
	return activeIsOld && !l.log.Sealed
}

// writtenAt returns when a segment was last written at the latest, in Unix ms.
func (l tierLayout) writtenAt(seg seglog.SegmentInfo) int64 {
	if l.files != nil {
		if at, ok := l.p.writeTimes.of(l.files, seg); ok && at.Before(l.now) {
			return at.UnixMilli()
		}
	}
	return l.now.UnixMilli()
}

// writeTimes caches the times of segment files, so that an idle partition's maintenance makes no system call.
type writeTimes struct {
	mu    sync.Mutex
	known []writeTime
}

type writeTime struct {
	base, generation, bytes int64
	at                      time.Time
}

func (w *writeTimes) of(log *seglog.Log, seg seglog.SegmentInfo) (time.Time, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	i := sort.Search(len(w.known), func(i int) bool { return w.known[i].base >= seg.Base })
	if i < len(w.known) && w.known[i].base == seg.Base && w.known[i].generation == seg.Generation && w.known[i].bytes == seg.Bytes {
		return w.known[i].at, true
	}
	at, ok := log.WrittenAt(seg.Base)
	if ok {
		w.known = append(w.known[:i], writeTime{seg.Base, seg.Generation, seg.Bytes, at})
		w.known = w.known[max(len(w.known)-log.Segments(), 0):]
	}
	return at, ok
}
