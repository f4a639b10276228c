package quota

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/security/auth"
)

// A producer always has a request ready. It waits as it is told, and reconnects when that exceeds its timeout.
type producer struct {
	place        Place
	began, until time.Time
	served       int
	untold       time.Duration // its longest wait in the line after the first round, in which the others were unknown
}

func TestManyProducersGetTheQuota(t *testing.T) {
	const rate, size, run, step = 4e6, 1e6, 2 * time.Minute, 25 * time.Millisecond
	for _, clients := range []int{1, 20, 200} {
		for _, timeout := range []time.Duration{5 * time.Second, time.Hour} {
			t.Run(fmt.Sprint(clients, " with a timeout of ", timeout), func(t *testing.T) {
				r := newRig(t, eachUser, auth.ProducerByteRate, rate)
				account, all, total := r.producer(alice, ""), make([]*producer, clients), 0.0
				for i := range all {
					all[i] = &producer{began: r.clock}
				}
				for end := r.clock.Add(run); r.clock.Before(end); r.pass(step) {
					for _, p := range all {
						if r.clock.Sub(p.began) > timeout {
							p.place.Leave()
							p.began, p.until = r.clock, r.clock
						}
						if r.clock.Before(p.until) || account.Ask(&p.place, size, Credit) > 0 {
							continue
						}
						if p.served > 1 {
							p.untold = max(p.untold, r.clock.Sub(p.until))
						}
						p.served++
						total += size
						p.began, p.until = r.clock, r.clock.Add(account.NextTurn(size))
					}
				}
				if share := total / rate / run.Seconds(); share < 0.95 || share > 1.15 {
					t.Errorf("they got %.2f of the quota", share)
				}
				if timeout < time.Hour {
					return
				}
				if slices.ContainsFunc(all, func(p *producer) bool { return p.served < 2 }) {
					t.Error("one was starved")
				}
				for _, p := range all {
					if p.untold > 2*time.Second {
						t.Fatalf("one waited %v longer than it was told", p.untold)
					}
				}
			})
		}
	}
}
