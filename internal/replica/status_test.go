package replica

import (
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/peertest"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/replication"
)

// TestStatusWhileOpened: a replica may lead before it can be found. Until then nobody
// may take its partition's change for done.
func TestStatusWhileOpened(t *testing.T) {
	l, err := openLone(vfs.NewMem())
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := l.close(); err != nil {
			t.Error(err)
		}
	}()
	n := &Reporter{ReporterOptions: ReporterOptions{Self: 1, Replicas: l.r}}
	n.Leaders = peers.NewLeaders(1, func() []int32 { return nil }, new(peertest.Loopback), func([]peers.PartitionID) {}, l.r.log)
	n.Leaders.Set(lonePartition, 71, 1, true)
	moving := func() bool {
		s, _ := n.Status(viewOf(before))
		if len(s.Leads["t"]) != 1 {
			t.Fatalf("it leads the partition: %+v", s)
		}
		return slices.Contains(s.Moving["t"], 0)
	}
	if !moving() {
		t.Error("the partition counts as settled while its replica is being opened")
	}
	l.r.Reconcile(t.Context(), viewOf(before))
	testwait.True(t, "the group to have its members", func() bool { return !moving() })
}

func TestShardDoesNotAnnounceAPartitionThatLeft(t *testing.T) {
	for assigned, want := range map[int32]bool{4: true, 7: true, 9: false} {
		var announced bool
		r := &Manager{
			view:     func() *cluster.View { return viewOf(cluster.Assignment{TopicID: "T", Shard: assigned, Slot: 1}) },
			onStatus: func(_ peers.PartitionID, _ uint64, s replication.Status) { announced = s.Leading },
		}
		var cfg partition.Config
		shardKind{r, cluster.ShardID(7)}.config(cfg).Configure(partition.Identity{Slot: 1, TopicID: "T", Topic: "t"}, &cfg)
		if cfg.OnStatus(replication.Status{Leading: true, Term: 1000}); announced != want {
			t.Errorf("shard 7 announces a partition of shard %d: %t", assigned, announced)
		}
	}
}

// A topic's status is reused only while nothing but its sizes can have changed.
func TestReusedStatusFollowsChanges(t *testing.T) {
	l, err := openLone(vfs.NewMem())
	expect.NoError(t, err)
	defer func() { expect.NoError(t, l.close()) }()
	leaders := peers.NewLeaders(1, func() []int32 { return nil }, new(peertest.Loopback), func([]peers.PartitionID) {}, l.r.log)
	rep, v := &Reporter{ReporterOptions: ReporterOptions{Self: 1, Replicas: l.r, Leaders: leaders}}, viewOf(before)
	status := func() cluster.NodeStatus { s, _ := rep.Status(v); return s }
	for index := range int32(2000) {
		leaders.Set(peers.PartitionID{TopicID: lonePartition.TopicID, Index: index}, 71, 1, true)
	}
	l.r.Reconcile(t.Context(), v)
	testwait.True(t, "the group to have its members", func() bool { return status().Moving == nil })

	leaders.Set(lonePartition, 71, 2, true)
	expect.That(status().Leads["t"][0], len(status().Lagging)).Is(t, 2, 0)
	leaders.SetInSync(cluster.SoloID(cluster.TopicPartition{Topic: "t"}, lonePartition.TopicID), 71, 2, nil)
	expect.That(len(status().Lagging)).Is(t, 1)
	leaders.Set(peers.PartitionID{TopicID: lonePartition.TopicID, Index: 9}, 71, 1, false)
	expect.That(len(status().Leads["t"])).Is(t, 1999)
	moved := before
	moved.Generation++
	v = viewOf(moved)
	expect.That(len(status().Moving)).Is(t, 1)
}
