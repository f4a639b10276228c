package replica

import (
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

func TestRecoveryPrefersACopyFromAfterARecopy(t *testing.T) {
	l, _, _ := newLeader(t)
	l.r.led = func(cluster.RaftGroupID) bool { return false }
	id, g := peers.PartitionID{TopicID: "A"}, cluster.RaftGroup{ID: cluster.ShardID(100)}
	g.Initial, g.Replicas = []cluster.Replica{{ID: 99}}, []cluster.Replica{{Node: 1, ID: 101, Incarnation: "i1"}}
	v := &cluster.View{
		Topics: cluster.TopicMapOf(map[string]cluster.Topic{"a": {ID: "A"}}), Shards: map[int32]cluster.RaftGroup{100: g},
		Assignments: cluster.AssignmentMapOf(map[cluster.TopicPartition]cluster.Assignment{{Topic: "a"}: {TopicID: "A", Shard: 100, Slot: 1}}),
	}
	reported := func(want Seed) int64 {
		var c partition.Copy
		c.TopicID = "A"
		c.Manifest.Log.Next, c.Manifest.Log.Compacted.Generation = want.Next, want.Life*10_000_000_000
		l.r.mu.Lock()
		l.r.copies.best = map[peers.PartitionID]partition.Copy{id: c}
		l.r.mu.Unlock()
		if got := l.r.Seeds(v, g)[id]; got != want {
			t.Errorf("the seed is %+v, want %+v", got, want)
		}
		return l.r.statelessStatus(v)[101]
	}
	if before, after := reported(Seed{Next: 600}), reported(Seed{Life: 1, Next: 110}); before != 600 || after <= before {
		t.Errorf("the node reports %d before the recopy, and %d after it", before, after)
	}
}
