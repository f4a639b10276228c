package tiering

import (
	"context"
	"io/fs"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

func TestLostResponsesCostNoWrites(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.store.set("a", only("put", func(_ context.Context, _, _ string, do func() error) error { r.must(do()); return errOutage }))
		r.produce(9, 150)
		r.settle()
		prints(t, 4, 0)(r.store.count("put"), r.store.count("delete"))
		r.readAll(500)
	})
}

func TestRefusedWritesAreRetriedSlowly(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		const retries = 20
		r.store.set("a", only("put", func(context.Context, string, string, func() error) error {
			time.Sleep(100 * time.Millisecond)
			return errOutage
		}))
		r.produce(5, 150)
		time.Sleep(retries * retryMax)
		prints(t, true)(r.store.count("put") < 2*retries+5)
		r.store.set("a", nil)
		r.settle()
		r.checkObjects()
	})
}

func TestUploadsResumeInALockedBucket(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.store.set("a", func(_ context.Context, op, name string, do func() error) error {
			if op == "delete" || op == "put" && strings.HasSuffix(name, ".log") && r.store.count("put") < 3*remote.MaxAbandoned {
				return fs.ErrPermission
			}
			return do()
		})
		r.produce(9, 150)
		r.await("the eviction", func() bool { return r.state().Local == 16 })
		r.readAll(500)

		r.configure(func(s *partition.Settings) { s.Remote.Discard = true })
		r.await("the discard", func() bool { return r.state().Discarded })
		r.configure(func(s *partition.Settings) { s.Remote.Discard = false })
		r.produce(4, 150)
		time.Sleep(discardTimeout - time.Second)
		prints(t, true)(r.state().Discarded)
		r.await("the next eviction", func() bool { return r.state().Local == 24 })
		r.readAll(500)
	})
}

func TestFutureTimestampsHoldUpNothing(t *testing.T) {
	for _, ahead := range []time.Duration{40 * time.Second, 365 * 24 * time.Hour} {
		withRig(t, func(t *testing.T, r *rig) {
			r.configure(func(s *partition.Settings) {
				s.Remote = partition.RemoteSettings{Enable: true, LagTime: 20 * time.Second, LagBytes: -1, LocalTime: time.Minute, LocalBytes: -1}
			})
			for range 10 {
				r.write(partition.Write{Batch: twoRecords(150, time.Now().Add(ahead).UnixMilli())})
			}
			began := time.Now()
			f := func(second time.Duration, end, local int64) {
				t.Helper()
				time.Sleep(time.Until(began.Add(second * time.Second)))
				prints(t, end, local)(r.state().End(), r.state().Local)
			}
			f(15, 0, 0)
			r.restart()
			f(25, 16, 0)
			f(55, 16, 0)
			r.await("the roll", func() bool { return r.state().End() == 20 })
			prints(t, true)(time.Since(began) < 65*time.Second)
			f(85, 20, 20)
		})
	}
}
