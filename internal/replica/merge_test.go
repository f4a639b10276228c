package replica

import (
	"sync/atomic"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/replication"
)

// merging is a node whose partition has three records in its own raft group, replica 71.
type merging struct {
	*lone
	t              *testing.T
	current, saved atomic.Pointer[cluster.View]
}

func newMerging(t *testing.T) *merging {
	l, _ := newLone(t)
	t.Cleanup(func() {
		if err := l.close(); err != nil {
			t.Error(err)
		}
	})
	m := &merging{lone: l, t: t}
	l.r.view, l.r.saveView = m.current.Load, func() error { m.saved.Store(m.current.Load()); return nil }
	l.r.onShardStatus, l.r.locate = func(cluster.RaftGroupID, uint64, replication.Status) {}, func([]cluster.Replica) {}
	l.r.led, l.r.rescan = func(cluster.RaftGroupID) bool { return false }, func() {}
	m.show(viewOf(before))
	appendBatches(t, l.lead(t), 3)
	return m
}

func (m *merging) show(v *cluster.View) {
	m.current.Store(v)
	m.r.Reconcile(m.t.Context(), v)
}

// inShard returns a view in which the partition has joined a shard on a node.
func inShard(shard, node int32) *cluster.View {
	g := cluster.RaftGroup{ID: cluster.ShardID(shard), Placement: cluster.Placement{
		Epoch: 1, Generation: 5, Initial: []cluster.Replica{{ID: uint64(shard - 1)}}, Replicas: []cluster.Replica{{Node: node, ID: uint64(shard), Incarnation: "i1"}},
	}}
	v := viewOf(cluster.Assignment{TopicID: "T", Slot: 1}.In(g))
	v.Source, v.Shards, v.ReplicaIDs.Next = cluster.SourceEtcd, map[int32]cluster.RaftGroup{shard: g}, 1000
	return v
}

// merge takes the partition into shard 100.
func (m *merging) merge() {
	v, g := viewOf(before), inShard(100, 1).Shards[100]
	g.Split = &cluster.Split{Partitions: []cluster.SplitPartition{{Slot: 1, TopicID: "T", Topic: "t"}}}
	v.Shards = map[int32]cluster.RaftGroup{100: g}
	testwait.True(m.t, "the new shard to open", func() bool {
		m.show(v)
		return len(m.r.openOf(g.ID)) > 0
	})
	m.show(inShard(100, 1))
}

func (m *merging) has(replica uint64) bool {
	_, stored := m.r.stored(replica)
	return stored
}

func (m *merging) copied() int64 {
	c, _ := m.r.earlier(partition.Identity{TopicID: "T"})
	return c.Manifest.Log.Next
}

func TestMergedSourceIsNotCreatedAgain(t *testing.T) {
	t.Parallel()
	m := newMerging(t)
	was, _ := m.lead(t).Offsets()
	m.merge()
	if now, _ := m.lead(t).Offsets(); now.Epoch <= was.Epoch || now.HighWatermark != 3 || m.has(71) || m.saved.Load() != m.current.Load() {
		t.Fatalf("%+v has become %+v; the source is there: %t; the saved view: %v", was, now, m.has(71), m.saved.Load())
	}
	if err := m.r.Close(); err != nil {
		t.Fatal(err)
	}
	m.show(viewOf(before)) // as after a restore of older metadata
	if now, _ := m.lead(t).Offsets(); now.HighWatermark != 3 || m.has(71) {
		t.Errorf("with a view from before the merge: %+v; the source is there: %t", now, m.has(71))
	}
}

func TestShardWithoutAKeyGoesOnlyIfItsPartitionsHaveLeft(t *testing.T) {
	t.Parallel()
	for _, left := range []bool{false, true} {
		m, v := newMerging(t), inShard(200, 2)
		if m.merge(); !left {
			v.Topics, v.Assignments = cluster.TopicMap{}, cluster.AssignmentMap{}
		}
		if m.show(v); m.has(100) == left || (m.copied() == 3) != left {
			t.Errorf("left %t: the replica is there: %t, and a copy ends at %d", left, m.has(100), m.copied())
		}
	}
}

func TestQuarantinedReplicaIsNoEarlierCopy(t *testing.T) {
	t.Parallel()
	m := newMerging(t)
	if err := m.r.quarantine(solo("T", 0), map[uint64]uint64{71: 80}); err != nil {
		t.Fatal(err)
	}
	if m.show(inShard(100, 1)); !m.has(71) || m.copied() > 0 {
		t.Errorf("the replica is there: %t, and a copy ends at %d", m.has(71), m.copied())
	}
}

func TestLaterCopyWins(t *testing.T) {
	var last partition.Copy
	for _, rank := range [][3]int32{{0, 9, 9}, {4, 2, 8}, {4, 3, 1}, {4, 3, 2}} {
		c := partition.Copy{Shard: rank[0]}
		c.Manifest.Epoch, c.Manifest.Log.Next = rank[1], int64(rank[2])
		if !isLater(c, last) || isLater(last, c) {
			t.Errorf("shard, epoch and next offset %v do not win over %+v", rank, last)
		}
		last = c
	}
}

func TestOldSealsCreateNoShard(t *testing.T) {
	v := inShard(100, 1)
	for _, c := range []struct {
		source cluster.RaftGroupID
		into   int32
		over   bool
	}{{cluster.ShardID(5), 50, true}, {cluster.ShardID(5), 1001, false}, {cluster.ShardID(100), 200, false}, {solo("T", 0), 200, false}} {
		seal := partition.Seal{Split: partition.Split{Into: c.into, Partitions: []partition.Identity{{Topic: "t", TopicID: "T"}}}}
		if isOver(v, c.source, seal) != c.over {
			t.Errorf("%+v", c)
		}
	}
}
