package tiering

import (
	"errors"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

func TestLossEndsWithoutAReader(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.produce(9, 150)
		r.settle()
		name := rigPrefix + r.segments()[0].Log()
		object, err := r.store.Get(t.Context(), name, 1<<20)
		r.must(errors.Join(err, r.store.Delete(t.Context(), name)))
		_, err = r.read(0, 1)
		if time.Sleep(5 * recheckInterval); !errors.Is(err, partition.ErrStorage) || len(r.service.Problems()) != 1 {
			t.Fatalf("%v, with problems %v", err, r.service.Problems())
		}
		r.must(r.store.Store.Put(t.Context(), name, object))
		if time.Sleep(2 * recheckInterval); len(r.service.Problems()) > 0 {
			t.Errorf("the object is restored, but problems remain: %v", r.service.Problems())
		}
	})
}

func TestLiveSegmentRecordedAsDeleted(t *testing.T) {
	withRig(t, func(t *testing.T, r *rig) {
		r.produce(9, 150)
		r.settle()
		live, newest := r.state().Runs[0].Previous, r.state().Runs[0].Newest
		r.lose(live)
		r.must(r.p.Tier().Commit(remote.Change{Deleted: &remote.Deleted{Run: newest.Name, Oldest: newest.Extent, Left: newest.Bytes}}))
		if _, err := r.read(0, 1); !errors.Is(err, partition.ErrStorage) {
			t.Errorf("a read got %v", err)
		}
		verificationOf(r).wantLosses(lossText(live.Index(), true, 0, 8), lossText(live.Log(), true, 0, 8))
	})
}
