package partition

import (
	"math"
	"time"

	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// planCompaction reports whether a log is due for compaction, and up to which offset. first returns the
// time of a segment's first batch, in Unix ms.
//
// Only sealed segments are compacted, up to the first that is not stable or has a record younger than
// min.compaction.lag.ms. They must have enough uncompacted bytes (min.cleanable.dirty.ratio), an overdue
// record (max.compaction.lag.ms, KIP-354), or expired tombstones.
func planCompaction(st seglog.State, lastStable int64, s Settings, now time.Time, first func(base int64) (int64, bool)) (upTo int64, due bool) {
	if !s.CleanupCompact {
		return 0, false
	}
	upTo = st.Compacted.UpTo
	var clean, dirty int64 // bytes
	oldest, expired := int64(math.MaxInt64), false
	for i, seg := range st.Segments {
		if i == len(st.Segments)-1 && !st.Sealed {
			break
		}
		if seg.LastOffset < st.Compacted.UpTo {
			clean += seg.Bytes
			expired = expired || seg.DeleteHorizon > 0 && seg.DeleteHorizon <= now.UnixMilli()
			continue
		}
		if seg.LastOffset >= lastStable || s.MinCompactionLag > 0 && seg.MaxTimestamp > now.Add(-s.MinCompactionLag).UnixMilli() {
			break
		}
		dirty += seg.Bytes
		upTo = seg.LastOffset + 1
		if s.MaxCompactionLag > 0 {
			if ts, ok := first(seg.Base); ok {
				oldest = min(oldest, ts)
			}
		}
	}
	switch {
	case dirty == 0:
		return upTo, expired
	case s.MaxCompactionLag > 0 && oldest < now.Add(-s.MaxCompactionLag).UnixMilli():
		return upTo, true
	}
	return upTo, expired || float64(dirty) > s.MinCleanableRatio*float64(clean+dirty)
}

// active records when the active segment got its first batch.
type active struct {
	base  int64
	since int64 // Unix ms of that batch's entry; 0 if unknown
}

// begin records the time if the log has a new active segment.
func (a *active) begin(log *seglog.Log, time int64) {
	if base, ok := log.Active(); !ok {
		*a = active{}
	} else if base != a.base || a.since == 0 {
		*a = active{base, time}
	}
}

// old reports whether the active segment must be sealed, because its age has reached segment.ms or, in a
// compacted topic, max.compaction.lag.ms. One that began in the future has no known age, and is sealed too.
func (a *active) old(s Settings, now time.Time) bool {
	limit := s.SegmentTime
	if s.CleanupCompact && s.MaxCompactionLag > 0 && (limit <= 0 || s.MaxCompactionLag < limit) {
		limit = s.MaxCompactionLag
	}
	return limit > 0 && a.since > 0 && (now.UnixMilli()-a.since >= limit.Milliseconds() || inFuture(a.since, now))
}

// stays reports whether the active segment is too new to be removed, whatever its records' timestamps:
// it is younger than activeStay and retention.ms.
func (a *active) stays(s Settings, now time.Time) bool {
	limit := min(activeStay, s.RetentionTime)
	return a.since > 0 && now.UnixMilli()-a.since < limit.Milliseconds() && !inFuture(a.since, now)
}
