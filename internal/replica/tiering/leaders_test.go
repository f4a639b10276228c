package tiering

import (
	"context"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

func TestOutdatedSettingsDiscardNothing(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.configure(func(s *partition.Settings) { s.Remote.Epoch = 3 })
		r.produce(9, 150)
		r.settle()
		r.configure(func(s *partition.Settings) { s.Remote = partition.RemoteSettings{Discard: true, Epoch: 2} })
		r.restart()
		if time.Sleep(time.Minute); r.state().Start != 0 {
			t.Fatalf("records were discarded: %+v", r.state())
		}
		r.configure(func(s *partition.Settings) { s.Remote.Epoch = 4 })
		r.await("the discard", func() bool { return r.state().Store == "" })
	})
}

// TestFormerLeaderKeepsRecordedUpload closes the replica while its job is deleting, after an upload.
func TestFormerLeaderKeepsRecordedUpload(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.produce(9, 150)
		r.settle()
		r.store.set("a", func(_ context.Context, op, _ string, do func() error) error {
			if op == "delete" && r.p.Tier().Leading() {
				return errOutage
			}
			return do()
		})
		r.deleteRecords(8)
		r.produce(4, 150)
		r.await("the upload", func() bool { return r.state().Local == 24 })
		r.must(r.p.Machine().Close())
		r.await("the job to end", func() bool {
			r.service.mu.Lock()
			defer r.service.mu.Unlock()
			return len(r.service.jobs) == 0
		})
		r.store.set("a", nil)
		r.restart()
		r.settle()
		r.checkObjects()
	})
}

func TestEpochsOfRemoteRecords(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		var epochs []int32
		for range 3 {
			r.produce(4, 150)
			o, _ := r.p.Offsets()
			epochs = append(epochs, o.Epoch)
			r.settle()
			r.restart()
		}
		for i, epoch := range epochs {
			first := int64(8 * i)
			if _, end, err := r.p.EpochEnd(epoch); err != nil || end != first+8 || r.p.EpochAt(first) != epoch {
				t.Errorf("epoch %d ends at %d, and offset %d has epoch %d: %v", epoch, end, first, r.p.EpochAt(first), err)
			}
		}
	})
}

// TestRecoveryKeepsTheOnlyCopy recovers a full follower. It has removed a segment that the lost leader had
// evicted, and it knows only that the upload began.
func TestRecoveryKeepsTheOnlyCopy(t *testing.T) {
	for _, recorded := range []int{0, 2} {
		withRig(t, func(t *testing.T, r *rig) {
			r.produce(4*recorded+1, 150)
			r.settle()
			r.store.set("a", func(ctx context.Context, op, _ string, do func() error) error {
				if op == "marker" {
					<-ctx.Done()
					return ctx.Err()
				}
				return do()
			})
			r.produce(8, 150)
			r.await("both objects", func() bool { return r.store.count("marker") > 0 })
			only := r.state().Pending
			r.must(r.p.Group().Snapshot())
			r.must(r.p.Storage().RemoveExpired(only.Base + 8))
			r.store.set("a", latency(3*time.Second)) // the next upload spans several rounds of maintenance
			r.restart()
			r.settle()
			if _, err := r.store.Get(t.Context(), rigPrefix+only.Log(), 1<<20); err != nil {
				t.Errorf("with %d recorded segments: %v", recorded, err)
			}
			r.batches = append(r.batches[:4*recorded], r.batches[4*recorded+4:]...)
			r.readAll(500)
		})
	}
}

func TestFormerLeaderWithdrawsItsUpload(t *testing.T) {
	for _, stall := range []hook{hang, latency(time.Minute)} {
		withRig(t, func(t *testing.T, r *rig) {
			r.store.set("a", only("marker", stall))
			r.produce(5, 150)
			r.await("both objects", func() bool { return r.store.count("marker") > 0 })
			r.must(r.p.Machine().Close())
			r.await("the job to end", func() bool { return r.service.sweepJobs() == 0 })
			prints(t, 2)(r.store.count("delete"))
			r.checkObjects()
		})
	}
}

func TestAbandonedUploadsAreDeleted(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.store.set("a", only("delete", outage))
		for id := range uint64(remote.MaxAbandoned) {
			r.must(r.p.Tier().Commit(remote.Change{Begin: &remote.Begin{Name: remote.Name{ID: id + 1}, Store: "a"}}))
		}
		r.await("a deletion", func() bool { return r.store.count("delete") > 0 })

		// One makes room at once. The others wait for late writes.
		r.store.set("a", nil)
		time.Sleep(time.Until(time.UnixMilli(r.state().Abandoned[0].Since)) + abandonedDelay - time.Second)
		prints(t, remote.MaxAbandoned-1)(len(r.state().Abandoned))
		r.settle()
	})
}
