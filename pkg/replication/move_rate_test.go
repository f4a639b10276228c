package replication

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"
)

func TestSetMoveRates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &Host{moves: newMoveThrottles(100)}
		h.SetMoveRates(50, -1)
		equal(t, [2]int64{h.limitOf(h.moves.out), h.limitOf(h.moves.in)}, [2]int64{50, 0})
		h.SetMoveRates(0, 0)
		equal(t, [2]int64{h.limitOf(h.moves.out), h.limitOf(h.moves.in)}, [2]int64{100, 100})
	})
}

func TestOnlyAnUnsetMoveRateAdapts(t *testing.T) {
	check := func(configured, throttle, wantIdle int64, wantGrowth bool) {
		synctest.Test(t, func(t *testing.T) {
			h := &Host{moves: newMoveThrottles(configured), scheduler: schedulerOf(nil), ctx: t.Context()}
			h.SetMoveRates(throttle, throttle)
			go h.runScheduler()
			transfer := func(through *rate.Limiter, observe func(time.Duration), latency, d time.Duration) int64 {
				for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Millisecond) {
					observe(latency)
					if err := h.awaitCharge(t.Context(), through, fetchBytes); err != nil {
						t.Fatal(err)
					}
				}
				return h.limitOf(through)
			}
			for through, observe := range map[*rate.Limiter]func(time.Duration){h.moves.out: (&Group{host: h}).ObserveCommit, h.moves.in: h.scheduler.Appends.Observe} {
				time.Sleep(time.Minute)
				idle := h.limitOf(through)
				holding := transfer(through, observe, time.Millisecond, 10*time.Second)
				suffering := transfer(through, observe, time.Second, 2*time.Second)
				if idle != wantIdle || (holding > MinAdaptiveMoveRate) != wantGrowth || suffering != MinAdaptiveMoveRate {
					t.Errorf("rate %d, throttle %d: the limits are %d, %d and %d", configured, throttle, idle, holding, suffering)
				}
			}
		})
	}
	check(0, 0, 0, true)
	check(MinAdaptiveMoveRate, 0, MinAdaptiveMoveRate, false)
	check(0, MinAdaptiveMoveRate, MinAdaptiveMoveRate, false)
}

func TestMovesKeepTheirMinimumRateBesideOtherWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &Host{moves: newMoveThrottles(0), scheduler: schedulerOf(nil), ctx: t.Context()}
		h.scheduler.Commits.Observe(time.Millisecond)
		go h.runScheduler()
		pass(time.Second / 2)
		began := time.Now()
		var wg sync.WaitGroup
		wg.Go(func() { equal(t, h.scheduler.Bulk(t.Context(), nil, MinAdaptiveMoveRate), nil) })
		synctest.Wait()
		for _, through := range []*rate.Limiter{h.moves.out, h.moves.in} {
			wg.Go(func() {
				equal(t, h.awaitCharge(t.Context(), through, MinAdaptiveMoveRate), nil)
				equal(t, time.Since(began).Round(time.Second/10), time.Second)
			})
		}
		wg.Wait()
	})
}
