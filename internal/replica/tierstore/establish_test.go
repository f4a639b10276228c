package tierstore

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/objstore/faulty"
)

// etcd names store A, and the controller has another store.
func TestStoreIsReplacedOnlyWhileUnused(t *testing.T) {
	r := newRig(t)
	f := func(readers []int32, topic cluster.Topic, tieredTombstone bool, marker, want string) {
		t.Helper()
		topic.ID, topic.Partitions, topic.ReplicationFactor = "t", 1, 1
		r.set("topics/t", topic)
		r.set("deleted/u", cluster.Tombstone{Topic: "u", Deleted: time.Now(), Tiered: tieredTombstone})
		r.set("tiered-storage", cluster.TieredStorage{ID: idA, Nodes: readers})
		s := r.node(1, r.storeWith(marker))
		err := r.settle(s.writing)
		if got := fmt.Sprint(r.id()[:1], r.metadata.View().TieredStorage.Nodes, err == nil); got != want {
			t.Errorf("got %s (%v), want %s", got, err, want)
		}
		if r.id() == idB { // a late write of the former marker does no harm
			r.must(s.opts.Objects.Put(t.Context(), "c/store", []byte(idA)))
			r.must(s.Verify(t.Context(), idB))
		}
	}
	read, plain, tiered := []int32{2}, cluster.Topic{}, cluster.Topic{Config: map[string]string{"remote.storage.enable": "true"}}
	f(read, plain, false, idB, "b[1] true")
	f(read, plain, false, "corrupt", "a[2] false")
	f(read, plain, true, idB, "a[2] true")
	f(read, tiered, false, idB, "a[2] true")
	f(nil, tiered, true, idB, "b[1] true")
	f(nil, cluster.Topic{TieringEpoch: 1}, false, idB, "a[] false")
	f(nil, cluster.Topic{TieringEpoch: 1}, false, idA, "a[1] true")
}

func TestIDIsWrittenAgainOnlyUntilItIsRead(t *testing.T) {
	r, store := newRig(t), newStore()
	s := r.node(1, store)
	store.Set(faulty.Faults{Down: true})
	if r.settle(s.writing) == nil || r.id() != "" {
		t.Fatalf("a store that is down got the id %q", r.id())
	}
	store.Set(faulty.Faults{Late: true})
	_ = r.settle(s.writing)
	first := r.id()
	store.Heal()
	if r.must(r.settle(s.writing)); r.id() != first || !signalled(s.watching) {
		t.Errorf("the retry changed the id from %s to %s, or is not read", first, r.id())
	}
	r.must(store.Delete(t.Context(), "c/store"))
	if r.must(r.settle(s.writing)); r.id() == first {
		t.Error("an emptied store got the id that nodes have read in the former one")
	}
}

func TestReadersAreRecordedOnce(t *testing.T) {
	r := newRig(t)
	r.set("tiered-storage", cluster.TieredStorage{ID: idA, Nodes: []int32{3, 4, 5}})
	r.set("config/nodes/4", cluster.NodeWish{State: cluster.WishDecommissioned})
	for node, id := range map[int32]string{1: idB, 2: idA, 3: idA} {
		r.set(fmt.Sprint("nodes/", node), cluster.Node{Node: node, Incarnation: "i", StoreID: id})
	}
	before := r.metadata.View().Revision
	r.must(r.settle(r.node(1, newStore()).writing))
	if got := r.metadata.View().TieredStorage; !slices.Equal(got.Nodes, []int32{2, 3, 5}) || got.ModRevision != before+1 {
		t.Errorf("%+v, want nodes 2, 3 and 5 at revision %d", got, before+1)
	}
}
