package tiering

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
)

func TestHungDownloadsAreRepeated(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.produce(5, 150)
		r.settle()
		f := func(kind string, hung int, want time.Duration) {
			t.Helper()
			r.restart()
			r.store.set("a", only(kind, func(ctx context.Context, op, name string, do func() error) error {
				if r.store.count(kind) <= hung {
					return hang(ctx, op, name, do)
				}
				return do()
			}))
			began := time.Now()
			_, err := r.read(0, 1)
			prints(t, nil, want, hung+1)(err, time.Since(began), r.store.count(kind))
		}
		f("get", 1, repeatAfter)
		f("range", 1, repeatAfter)
		f("range", 2, 3*repeatAfter+sweepInterval)
	})
}

func TestSlowStoreGetsFewRepetitions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, latency := range []time.Duration{3 * time.Second, 20 * time.Second, time.Hour} {
			var r repeater
			var requests atomic.Int32
			var readers sync.WaitGroup
			began := time.Now()
			for range 10 {
				readers.Go(func() {
					for range 50 {
						for _, takes := range []time.Duration{0, latency + 1} { // an index and a chunk
							prints(t, "[]", nil)(r.do(t.Context(), func(ctx context.Context) ([]byte, error) {
								requests.Add(1)
								if takes == 0 { // concurrent timers in a bubble can crash the race detector: go.dev/issue/78156
									return nil, nil
								}
								return nil, pace.Sleep(ctx, takes)
							}))
						}
					}
				})
			}
			readers.Wait()
			prints(t, 1000+maxRepeats, 50*(latency+1))(requests.Load(), time.Since(began))
			time.Sleep(slowestLife + 3*latency)
			prints(t, "[]", nil)(r.do(t.Context(), func(context.Context) ([]byte, error) { return nil, nil }))
			prints(t, true)(r.admit(repeatAfter))
		}
	})
}
