package partition

import (
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// All files are new, as after a move.
func TestAgeOfCopiedSegments(t *testing.T) {
	const old, young, now, future = 1000, 99_000, 100_000, 1 << 50
	f := func(want bool, activeSince int64, timestamps ...int64) {
		t.Helper()
		l := tierLayout{now: time.UnixMilli(now), active: active{int64(len(timestamps) - 1), activeSince}}
		for i, ts := range timestamps {
			l.log.Segments = append(l.log.Segments, seglog.SegmentInfo{Base: int64(i), MaxTimestamp: ts})
		}
		expect{t}.prints(want)(l.older(l.log.Segments[0], time.Minute))
	}
	f(true, young, old, young)
	f(false, young, young, old)
	f(true, young, future, future, old, young)
	f(false, young, future, young, old)
	f(true, old, young, future)
	f(true, old, future)
	f(false, young, future)
	f(false, old, young)
}
