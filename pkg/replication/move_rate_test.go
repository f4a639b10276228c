package replication

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/pace"
)

func TestSetMoveRates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &Host{moves: moveThrottles{out: &pace.Limiter{Rate: 100}, in: &pace.Limiter{Rate: 100}}}
		check := func(send, receive int64, wantOut, wantIn time.Duration) {
			t.Helper()
			h.SetMoveRates(send, receive)
			if out, in := h.moves.out.Reserve(100), h.moves.in.Reserve(100); out != wantOut || in != wantIn {
				t.Errorf("sending waits %s, and receiving %s", out, in)
			}
		}
		check(50, 10, 2*time.Second, 10*time.Second)
		check(0, 0, 3*time.Second, 11*time.Second) // one more second each
	})
}

func TestOnlyAnUnsetMoveRateAdapts(t *testing.T) {
	check := func(configured, throttle, wantIdle int64, wantGrowth bool) {
		synctest.Test(t, func(t *testing.T) {
			h := &Host{moves: newMoveThrottles(configured), scheduler: schedulerOf(nil), ctx: t.Context()}
			h.SetMoveRates(throttle, throttle)
			go h.runScheduler()
			transfer := func(through *pace.Limiter, observe func(time.Duration), latency, d time.Duration) int64 {
				for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Millisecond) {
					observe(latency)
					if err := h.awaitCharge(t.Context(), through, fetchBytes); err != nil {
						t.Fatal(err)
					}
				}
				return h.limitOf(through)
			}
			for through, observe := range map[*pace.Limiter]func(time.Duration){h.moves.out: (&Group{host: h}).ObserveCommit, h.moves.in: h.scheduler.Appends.Observe} {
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
		for _, through := range []*pace.Limiter{h.moves.out, h.moves.in} {
			wg.Go(func() {
				equal(t, h.awaitCharge(t.Context(), through, MinAdaptiveMoveRate), nil)
				equal(t, time.Since(began).Round(time.Second/10), time.Second)
			})
		}
		wg.Wait()
	})
}
