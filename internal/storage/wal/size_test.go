package wal

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

const leastLimit, highestLimit = 512 << 10, 8 << 20

func growing(t *testing.T, fsys vfs.FS, ceiling int64) *Log {
	opts := small(fsys)
	opts.SizeLimit, opts.SizeCeiling, opts.slowDown = leastLimit, ceiling, 0
	defer synctest.Wait()
	return open(t, opts)
}

// writeAt appends so many entries of 10 kB a second, and releases all but the last of every so many. It
// returns how long the appends of the last ten seconds have waited.
func writeAt(t *testing.T, l *Log, perSecond, releaseEvery uint64, span time.Duration) (waited time.Duration) {
	g := l.Group(1)
	for end := time.Now().Add(span); time.Now().Before(end); time.Sleep(time.Second / time.Duration(perSecond)) {
		last, err := g.LastIndex()
		must(t, err)
		began := time.Now()
		must(t, g.StoreLog(entry(last+1, 1, 10_000)))
		if time.Until(end) < 10*time.Second {
			waited += time.Since(began)
		}
		if last > 0 && last%releaseEvery == 0 {
			must(t, g.DeleteRange(1, last))
		}
	}
	return waited
}

func TestLimitFollowsTheRate(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		l := growing(t, newMem(t), highestLimit)
		equal(t, writeAt(t, l, 4, 16, 30*time.Second), "0s")
		equal(t, l.SizeLimit(), leastLimit)

		equal(t, writeAt(t, l, 50, 100, 60*time.Second), "0s")
		equal(t, l.SizeLimit()/1_000_000, 4)
		writeAt(t, l, 500, 200, 5*time.Second)
		equal(t, l.SizeLimit(), highestLimit)

		last, _ := l.Group(1).LastIndex()
		must(t, l.Group(1).DeleteRange(1, last-1))
		must(t, l.Group(1).StoreLog(entry(last+1, 1, 1)))
		for range 300 {
			time.Sleep(time.Second)
			l.Resize()
		}
		audit(t, l)
		equal(t, l.SizeLimit(), leastLimit)
		equal(t, l.Stats().SizeBytes <= leastLimit, true)
	})
}

func TestChosenLimitDoesNotGrow(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		l := growing(t, newMem(t), 0)
		writeAt(t, l, 100, 16, 10*time.Second)
		equal(t, l.SizeLimit(), leastLimit)
	})
}

func TestLimitLeavesTheDiskToOthers(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		const capacity = 4 << 20
		mem := newMem(t)
		mem.SetCapacity(capacity)
		l := growing(t, mem, highestLimit)
		writeAt(t, l, 200, 16, 10*time.Second)
		equal(t, leastLimit < l.SizeLimit() && l.SizeLimit() <= leastLimit+capacity/freeShare, true)
	})
}

// Neither an idle minute nor a restart lowers the limit so far that appends wait.
func TestLimitStaysAboveWhatTheLogHolds(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		mem := newMem(t)
		l := growing(t, mem, highestLimit)
		writeAt(t, l, 100, 1<<30, 3*time.Second)
		for range 600 {
			time.Sleep(time.Second)
			l.Resize()
		}
		equal(t, l.Stats().UsedBytes > 4*leastLimit, true)
		equal(t, writeAt(t, l, 1, 1<<30, time.Second), "0s")
		must(t, l.Close())
		equal(t, writeAt(t, growing(t, mem, highestLimit), 1, 1<<30, time.Second), "0s")
	})
}

func TestSpeed(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		small, large time.Duration // for 4 MiB
		want         int64
	}{
		"quick":             {1 * ms, 5 * ms, maxBatch},
		"limited bandwidth": {0, 400 * ms, 1 << 20},
		"slow fsync":        {20 * ms, 60 * ms, 8 << 20},
		"very slow fsync":   {500 * ms, 500 * ms, 8 << 20},
	} {
		var s speed
		s.note(pageSize, c.small)
		s.note(4<<20, c.large)
		if s.small.Load() != c.small || s.quick.Load() != c.want {
			t.Errorf("%s: a small write takes %v, and %d bytes are quick", name, s.small.Load(), s.quick.Load())
		}
	}
}
