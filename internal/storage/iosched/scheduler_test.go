package iosched

import (
	"bytes"
	"context"
	"io"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

const mib = 1 << 20

// steadyLog grows at a fixed rate. Its latency suffers from any bulk rate above the floor.
type steadyLog struct {
	*Scheduler
	rate  int64
	began time.Time
	full  atomic.Int64

	dirtyRate atomic.Int64 // the part of rate that goes to compacted partitions
	ample     atomic.Bool  // its latency does not suffer
}

func (l *steadyLog) size() int64  { return int64(time.Since(l.began).Seconds() * float64(l.rate)) }
func (l *steadyLog) Slack() int64 { return max(l.full.Load()-l.size(), 0) }

func (l *steadyLog) Written() uint64 {
	l.Dirtied(l.dirtyRate.Load() / int64(time.Second/adjustInterval))
	if l.BulkRate() > MinBulkRate && !l.ample.Load() {
		l.Commits.Observe(time.Second)
	} else if l.rate > 0 {
		l.Commits.Observe(time.Millisecond)
	}
	return uint64(l.size())
}

func beside(t *testing.T, mibPerSecond int64, test func(*testing.T, *steadyLog)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := &steadyLog{Scheduler: &Scheduler{}, rate: mibPerSecond * mib, began: time.Now()}
		go l.Run(t.Context(), l)
		time.Sleep(5 * time.Second)
		test(t, l)
	})
}

func wantSeconds(t *testing.T, what string, began time.Time, want float64) {
	t.Helper()
	if got := time.Since(began).Seconds(); math.Abs(got-want) > want/20 {
		t.Errorf("%s took %.2f s, want %.2f", what, got, want)
	}
}

func TestRates(t *testing.T) {
	type work func(context.Context, *Scheduler) error
	upkeep := func(_ context.Context, s *Scheduler) error { s.Upkeep(mib); return nil }
	bulk := func(ctx context.Context, s *Scheduler) error { return s.Bulk(ctx, nil, mib) }
	follow := func(ctx context.Context, s *Scheduler) error { return s.Follow(ctx, nil, mib) }
	capped := func() work {
		limit := pace.NewLimiter(40 * mib)
		return func(ctx context.Context, s *Scheduler) error { return s.Bulk(ctx, limit, mib) }
	}
	for name, c := range map[string]struct {
		log     int64
		workers []work
		want    float64 // MiB/s of each
	}{
		"idle":                      {0, []work{upkeep, bulk, follow}, math.Inf(1)},
		"upkeep at a low load":      {1, []work{upkeep}, 32},
		"upkeep at a high load":     {200, []work{upkeep}, 600},
		"shared bulk":               {200, []work{bulk, bulk}, 25},
		"work that follows the log": {200, []work{follow}, 250},
		"a setting":                 {1, []work{capped()}, 40},
		"a setting while idle":      {0, []work{capped()}, 40},
	} {
		beside(t, c.log, func(t *testing.T, l *steadyLog) {
			began := time.Now()
			var wg sync.WaitGroup
			for _, step := range c.workers {
				wg.Go(func() {
					for range 2000 {
						expect.NoError(t, step(t.Context(), l.Scheduler))
					}
				})
			}
			wg.Wait()
			wantSeconds(t, name, began, 2000/c.want)
			expect.That(l.Light()).Is(t, c.log == 1)
		})
	}
}

func TestCompactionAdapts(t *testing.T) {
	compact := func(t *testing.T, l *steadyLog, mibs int, limit int64) {
		limiter := pace.NewLimiter(limit)
		for range mibs {
			expect.NoError(t, l.Compact(t.Context(), limiter, mib))
		}
	}
	for name, c := range map[string]struct {
		log, dirty, limit int64 // MiB/s
		want              float64
	}{
		"an idle disk":                 {want: math.Inf(1)},
		"writes to other topics":       {log: 200, want: 50},
		"writes to compacted topics":   {log: 200, dirty: 100, want: 450},
		"a setting":                    {log: 200, dirty: 100, limit: 70, want: 70},
		"a setting that lifts the cap": {log: 200, limit: -1, want: math.Inf(1)},
	} {
		beside(t, c.log, func(t *testing.T, l *steadyLog) {
			l.dirtyRate.Store(c.dirty * mib)
			began := time.Now()
			compact(t, l, 10_000, c.limit*mib)
			wantSeconds(t, name, began, 10_000/c.want)
		})
	}
	beside(t, 10, func(t *testing.T, l *steadyLog) {
		l.ample.Store(true)
		compact(t, l, 5000, 0)
		if got := l.BulkRate(); got < 1000*mib {
			t.Errorf("the rate on a fast disk is %d MiB/s", got/mib)
		}
		l.ample.Store(false)
		compact(t, l, 2000, 0)
		began := time.Now()
		compact(t, l, 2000, 0)
		wantSeconds(t, "compaction beside slow commits", began, 2000/50)
	})
}

func TestWaitsEnd(t *testing.T) {
	beside(t, 1, func(t *testing.T, l *steadyLog) {
		began := time.Now()
		l.Upkeep(1 << 40)
		l.Upkeep(OpBytes)
		wantSeconds(t, "upkeep", began, maxUpkeepWait.Seconds())
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		expect.That(l.Bulk(ctx, nil, 1<<40)).Is(t, context.DeadlineExceeded)
	})
}

func TestSpread(t *testing.T) {
	for name, c := range map[string]struct {
		log, slack int64
		patience   time.Duration
		all        bool
		from, to   time.Duration
	}{
		"ample time":      {10, 200, time.Minute, true, 4900 * time.Millisecond, 5 * time.Second},
		"little slack":    {10, 30, time.Minute, true, 2 * time.Second, 3 * time.Second},
		"little patience": {10, 200, 3 * time.Second, true, 2 * time.Second, 3 * time.Second},
		"full load":       {200, 200, time.Minute, false, 0, 50 * time.Millisecond},
		"no patience":     {10, 200, 0, false, 0, 0},
		"idle":            {0, 200, time.Minute, false, 0, 0},
	} {
		beside(t, c.log, func(t *testing.T, l *steadyLog) {
			l.full.Store(l.size() + c.slack*mib)
			began := time.Now()
			var synced atomic.Int64
			var wg sync.WaitGroup
			for range 10 {
				wg.Go(func() {
					expect.NoError(t, l.Spread(100, func() time.Duration { return c.patience - time.Since(began) }, func(int) error { synced.Add(1); return nil }))
				})
			}
			wg.Wait()
			if took := time.Since(began); took < c.from || took > c.to || c.all != (synced.Load() == 1000) || l.spreads.files != 0 {
				t.Errorf("%s: %d files in %v, and %d are still counted", name, synced.Load(), took, l.spreads.files)
			}
		})
	}
}

func TestOnlyTheFirstPassIsPaced(t *testing.T) {
	beside(t, 1, func(t *testing.T, l *steadyLog) {
		file := l.FollowReader(t.Context(), io.NewSectionReader(bytes.NewReader(make([]byte, 51*mib)), 0, 51*mib))
		for _, want := range []float64{1, 0} {
			began := time.Now()
			expect.That(io.Copy(io.Discard, io.NewSectionReader(file, 0, file.Size()))).Is(t, 51*mib, nil)
			wantSeconds(t, "a pass", began, want)
		}
	})
}

func TestOverlappingStallsCountOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Scheduler
		began := time.Now()
		for _, want := range []time.Duration{0, MinStall, 3 * MinStall / 2} {
			time.Sleep(MinStall / 2)
			s.Waited(began)
			expect.That(s.Stalled()).Is(t, want)
		}
	})
}
