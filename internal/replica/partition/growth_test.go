package partition

import (
	"math"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/storage/seglog"
)

func TestForecastGrowth(t *testing.T) {
	const day, unlimited = 24 * time.Hour, -1
	now := time.UnixMilli(1e12)
	deletes := func(age time.Duration, bytes int64) Settings {
		return Settings{CleanupDelete: true, RetentionTime: age, RetentionBytes: bytes, SegmentBytes: 1000}
	}
	f := func(size int64, age time.Duration, s Settings, want int64) {
		t.Helper()
		var st seglog.State
		var since int64
		if size > 0 {
			st.Segments = []seglog.SegmentInfo{{Bytes: size}}
			since = now.Add(-age).UnixMilli()
		}
		if got := forecastGrowth(st, writeRate(st, since, now), s); got != want {
			t.Errorf("%d bytes, want %d", got, want)
		}
	}
	// By time, with one more segment.
	f(86400, day, deletes(7*day, unlimited), 6*86400+1000)
	f(7*86400, 7*day, deletes(7*day, unlimited), 1000)
	f(10, 10*time.Second, deletes(10*time.Minute, unlimited), 590+2)
	// By size, unless the records expire first.
	f(100, time.Second, deletes(7*day, 5000), 5900)
	f(2000, time.Second, deletes(7*day, 5000), 4000)
	f(9000, time.Second, deletes(unlimited, 5000), 0)
	f(86400, day, deletes(2*day, 1<<30), 86400+1000)
	// Without a limit in sight, a day's records or a quarter.
	f(0, 0, deletes(7*day, 5000), 0)
	f(400, day, deletes(unlimited, 5000), 100)
	f(8000, time.Second, deletes(unlimited, math.MaxInt64), 2000)
	f(8000, 10*time.Second, deletes(7*day, unlimited), 2000)
	f(100*86400, 100*day, deletes(unlimited, unlimited), 86400)
	f(8000, -time.Hour, deletes(7*day, unlimited), 2000)
	f(8000, day, Settings{CleanupCompact: true, RetentionBytes: 1 << 30}, 2000)
	// Tiered partitions make room by themselves.
	tiered := deletes(7*day, 1<<30)
	tiered.Remote.Enable = true
	f(86400, day, tiered, 0)
}

func TestWriteRateStartsAtTheEndOfTheOldestSegment(t *testing.T) {
	now := time.UnixMilli(1e12)
	st := seglog.State{Segments: []seglog.SegmentInfo{{Bytes: 9000, MaxTimestamp: 1e12 - 10_000}, {Bytes: 300}, {Bytes: 200}}}
	if rate := writeRate(st, 1e12-1000, now); rate != 50 {
		t.Errorf("%v bytes a second", rate)
	}
}
