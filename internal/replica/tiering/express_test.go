package tiering

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

// Each slow reader has a segment of one chunk, which stands for a partition. Each fast one reads 20 others.
func TestSlowReadersDoNotStarveFastOnes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const span, batches = 20, 16
		r := newRig(t, 4000, 4<<20)
		r.produce((60+3*span+10)*batches, 150)
		r.settle()
		segments := r.segments()
		// run returns how long the fast readers take, and the downloads for the slow ones.
		run := func(slots, slow, fast int, pause time.Duration) (took time.Duration, downloads int) {
			r.cacheBytes = int64(slots)*minCharge/7*8 + minCharge/2
			r.restart()
			r.store.set("a", func(ctx context.Context, op, name string, do func() error) error {
				if used := r.service.CacheBytes(); used > int64(slots)*minCharge {
					t.Errorf("the cache holds %d bytes", used)
				}
				return only("range", latency(50*time.Millisecond))(ctx, op, name, do)
			})
			read := func(some []remote.Segment, pause time.Duration) {
				for at, err := some[0].Base, error(nil); at < some[len(some)-1].Next; time.Sleep(pause) {
					if at, err = r.read(at, 1); err != nil {
						t.Error(err)
						return
					}
				}
			}
			var slowOnes, fastOnes sync.WaitGroup
			for i := range slow {
				slowOnes.Go(func() { read(segments[3*span+i:][:1], pause) })
			}
			time.Sleep(3100 * time.Millisecond)
			began := time.Now()
			for i := range fast {
				fastOnes.Go(func() { read(segments[i*span:][:span], time.Millisecond) })
			}
			fastOnes.Wait()
			took = time.Since(began)
			slowOnes.Wait()
			return took, r.store.count("range") - fast*span
		}
		f := func(slots, slow, fast int, pause, within time.Duration) {
			t.Helper()
			took, downloads := run(slots, slow, fast, pause)
			leases := 1 + int(batches*pause/leaseMax)
			if t.Logf("%v, and %d downloads", took, downloads); took > within || downloads > slow*(leases+1)+slots+5*fast {
				t.Errorf("want %v, and about %d downloads", within, slow*leases)
			}
		}
		f(3, 12, 1, 800*time.Millisecond, 4*time.Second)
		f(3, 12, 1, 3*time.Second, 4*time.Second)
		f(3, 60, 1, 800*time.Millisecond, 4*time.Second)
		f(3, 12, 3, 800*time.Millisecond, 8*time.Second)
		f(20, 60, 3, 800*time.Millisecond, 3*time.Second)
	})
}

func TestFastReadersLeaveRoomForSlowOnes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		r := newRig(t, 1000, 4*minCharge) // three chunks
		r.produce(4*51+1, 150)
		r.settle()
		r.store.set("a", only("range", latency(200*time.Millisecond)))
		ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
		var fast sync.WaitGroup
		var chunks [5]atomic.Int64
		for i := range chunks {
			fast.Go(func() {
				for pace.Sleep(ctx, time.Millisecond) == nil {
					_, _ = r.read(8*(1+10*int64(i)+chunks[i].Add(1)%10), 1000)
				}
			})
		}
		for at := int64(0); at < 8; at += 2 {
			time.Sleep(3 * time.Second)
			began := time.Now()
			if _, err := r.read(at, 1); err != nil || time.Since(began) > leaseIdle {
				t.Errorf("%v after %v", err, time.Since(began))
			}
		}
		stop()
		fast.Wait()
		for i := range chunks {
			if n := chunks[i].Load(); n < 10 {
				t.Errorf("fast reader %d has had %d chunks", i, n)
			}
		}
	})
}
