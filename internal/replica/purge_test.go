package replica

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/seglog"
	"github.com/raftsman/raftsman/internal/testkit/peertest"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/replication"
)

// twoTopics is a node whose replica 71 of shard 1 has records of the topic "small" in slot 1, and of
// "big" in slots 2 to 4. A topic's id is its name.
type twoTopics struct {
	*lone
	t       *testing.T
	view    atomic.Pointer[cluster.View]
	bigSeen atomic.Bool // a partition of "big" has reported a status, so it was open
}

var smallPartition = peers.PartitionID{TopicID: "small"}

func newTwoTopics(t *testing.T) *twoTopics {
	n := &twoTopics{t: t}
	n.lone, _ = newLone(t)
	t.Cleanup(func() { n.must(n.close()) })
	n.r.view, n.r.rescan = n.view.Load, func() {}
	n.r.onShardStatus = func(cluster.RaftGroupID, uint64, replication.Status) {}
	n.r.onStatus = func(id peers.PartitionID, _ uint64, _ replication.Status) {
		n.bigSeen.CompareAndSwap(false, id.TopicID == "big")
	}
	n.r.corrupt = func(peers.PartitionID, uint64, int64, *seglog.DamageError, *partition.CorruptError) bool { return true }
	v := &cluster.View{
		Source: cluster.SourceEtcd, Level: cluster.Level{Level: featurelevel.Merges},
		Topics: cluster.TopicMapOf(map[string]cluster.Topic{"small": {ID: "small", Partitions: 1}, "big": {ID: "big", Partitions: 3}}),
		Shards: map[int32]cluster.RaftGroup{1: {ID: cluster.ShardID(1), Placement: before.Placement}},
	}
	for i, tp := range []cluster.TopicPartition{{Topic: "small"}, {Topic: "big"}, {Topic: "big", Partition: 1}, {Topic: "big", Partition: 2}} {
		v.Assignments.Set(tp, cluster.Assignment{TopicID: tp.Topic, Shard: 1, Slot: uint32(i + 1), Placement: before.Placement})
	}
	n.view.Store(v)
	for tp := range v.Assignments.All() {
		appendBatches(t, n.await(peers.PartitionID{TopicID: tp.Topic, Index: tp.Partition}), 30)
	}
	testwait.True(t, "segment files", func() bool { return len(n.storedSlots()) == 4 })
	return n
}

func (n *twoTopics) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *twoTopics) reconcile() { n.r.Reconcile(n.t.Context(), n.view.Load()) }

// await reconciles until the node serves a partition.
func (n *twoTopics) await(id peers.PartitionID) (p *partition.Partition) {
	testwait.True(n.t, "the partition's leader", func() (ok bool) {
		n.reconcile()
		if p, ok = n.r.Get(id); ok {
			_, ok = p.Offsets()
		}
		return ok
	})
	return p
}

// dropBig removes the keys of "big" from the view, and reconciles.
func (n *twoTopics) dropBig(tombstone bool) {
	old := n.view.Load()
	v := &cluster.View{Source: old.Source, Level: old.Level, Shards: old.Shards, Topics: old.Topics, Assignments: old.Assignments}
	v.Topics.Delete("big")
	for tp := range v.Assignments.All() {
		if tp.Topic == "big" {
			v.Assignments.Delete(tp)
		}
	}
	if tombstone {
		v.Deleted = map[string]cluster.Tombstone{"big": {}}
	}
	n.view.Store(v)
	n.reconcile()
}

func (n *twoTopics) storedSlots() []uint32 {
	return slices.DeleteFunc([]uint32{1, 2, 3, 4}, func(slot uint32) bool {
		exists, err := n.r.exists(partition.SlotDir(n.r.ReplicaDir(71), slot))
		n.must(err)
		return !exists
	})
}

func (n *twoTopics) wantSlots(want ...uint32) {
	n.t.Helper()
	if got := n.storedSlots(); !slices.Equal(got, want) {
		n.t.Fatalf("slots %v have files, want %v", got, want)
	}
}

func (n *twoTopics) quarantine() {
	n.must(n.r.quarantine(cluster.ShardID(1), map[uint64]uint64{71: 105}))
}

// withAndWithoutManifest runs a test on a shard whose manifest names the partitions, and on one that has
// them only in its log.
func withAndWithoutManifest(t *testing.T, test func(*testing.T, *twoTopics)) {
	t.Parallel()
	for _, manifest := range []bool{true, false} {
		t.Run(fmt.Sprint("manifest=", manifest), func(t *testing.T) {
			n := newTwoTopics(t)
			if manifest {
				n.must(n.r.Replicas()[0].Group().Snapshot())
			}
			test(t, n)
		})
	}
}

func TestDeletionReachesQuarantinedShard(t *testing.T) {
	withAndWithoutManifest(t, func(_ *testing.T, n *twoTopics) {
		n.quarantine()
		n.dropBig(false)
		n.wantSlots(1, 2, 3, 4)
		n.dropBig(true)
		n.wantSlots(1)
	})
}

func TestDeletionReachesShardThatFailsToOpen(t *testing.T) {
	t.Parallel()
	n := newTwoTopics(t)
	n.must(n.r.Replicas()[0].Group().Snapshot())
	n.must(n.r.closeReplica(71))
	n.must(n.r.Fs.RemoveAll(partition.SegmentFile(partition.SlotDir(n.r.ReplicaDir(71), 1), 0, 0)))
	if n.reconcile(); len(n.r.Replicas()) > 0 {
		t.Fatal("the shard opened without a segment")
	}
	n.dropBig(true)
	n.wantSlots(1)
}

func TestMissedDeletionNeedsConfirmation(t *testing.T) {
	t.Parallel()
	for _, quarantined := range []bool{false, true} {
		late, peer := newTwoTopics(t), newTwoTopics(t)
		if quarantined {
			late.quarantine()
		}
		late.dropBig(false)
		v := late.view.Load()
		withPeer := &cluster.View{
			Source: v.Source, Level: v.Level, Topics: v.Topics, Nodes: map[int32]cluster.Node{2: {}},
			Shards: map[int32]cluster.RaftGroup{1: {Placement: cluster.Placement{Replicas: []cluster.Replica{{Node: 2}}}}},
		}
		net := new(peertest.Loopback)
		deletionCall.Handle(net, peer.r.handleDeletion)
		ask := func() {
			late.r.confirmDeletions(t.Context(), withPeer, net)
			late.reconcile()
		}
		withBig := peer.view.Load()
		peer.dropBig(false) // the keys are only missing
		ask()
		late.wantSlots(1, 2, 3, 4)

		peer.dropBig(true)
		peer.view.Store(withBig) // as if the partitions had left in a split
		ask()
		late.wantSlots(1, 2, 3, 4)

		peer.dropBig(false) // the tombstone has expired
		testwait.True(t, "the removal", func() bool { ask(); return len(late.storedSlots()) < 4 })
		late.wantSlots(1)
	}
}

func TestCompactionWaitsForTheView(t *testing.T) {
	t.Parallel()
	n := newTwoTopics(t)
	c, err := NewCompactor(CompactorOptions{Registerer: prometheus.NewRegistry(), Replicas: n.r, Logger: n.r.log})
	n.must(err)
	key := compactionKey{peers.PartitionID{TopicID: "big"}, 71}
	c.Add(key.id, key.replica)
	for _, tombstone := range []bool{false, true} {
		n.dropBig(tombstone)
		c.try(t.Context(), key, *c.waiting[key])
		if dropped := c.waiting[key] == nil; dropped != tombstone {
			t.Fatalf("tombstone: %t, job dropped: %t", tombstone, dropped)
		}
	}
}
