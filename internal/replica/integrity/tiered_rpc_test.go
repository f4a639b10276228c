package integrity

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/replica/tiering"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestHangingNodeGetsOneProbeAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l probeLimit
		f := func(takes time.Duration, responds bool) (same, other error) {
			expect.NoError(t, l.do(2, func() bool {
				same, other = l.do(2, func() bool { return true }), l.do(3, func() bool { return true })
				time.Sleep(takes)
				return responds
			}))
			return same, other
		}
		expect.That(f(0, false)).Is(t, nil, nil)
		expect.That(f(time.Minute, false)).Is(t, nil, nil)
		expect.That(f(time.Minute, true)).Is(t, errProbeHangs, nil)
		expect.That(f(0, true)).Is(t, nil, nil)
	})
}

func TestEvictionWaitsOnlyForNodesThatItNeeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := func(replicas int, takes ...time.Duration) time.Duration {
			began := time.Now()
			probeAll(t.Context(), []int32{0, 1}, replicas, func(ctx context.Context, node int32) tiering.ProbeResult {
				select {
				case <-time.After(takes[node]):
					return tiering.ProbeResult{}
				case <-ctx.Done():
					return tiering.ProbeResult{Error: "no response"}
				}
			})
			return time.Since(began)
		}
		expect.That(f(2, 0, time.Hour), f(2, 10*time.Second, time.Hour), f(2, 10*time.Second, 11*time.Second), f(0, time.Hour, time.Hour)).Is(t, "2s", "12s", "11s", "2s")
	})
}
