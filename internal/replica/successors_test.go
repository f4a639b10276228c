package replica

import (
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

func TestWhenRecordsOfAnEarlierShardMayGo(t *testing.T) {
	l, _, _ := newLeader(t)
	const source, into, begun, empty = 5, 100, 101, 102
	if err := l.r.host.Begin(begun, []uint64{begun}, 1, []byte("{}")); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		assigned, node       int32
		replica              uint64
		change               func(*cluster.RaftGroup, *cluster.View)
		superseded, stranded bool
	}{
		"only sealed":          {assigned: source, node: 1, replica: begun},
		"taken over here":      {assigned: into, node: 1, replica: begun, superseded: true},
		"missed":               {assigned: into, node: 1, replica: empty, stranded: true},
		"settled elsewhere":    {assigned: into, node: 2, replica: empty, superseded: true},
		"its leader is silent": {assigned: into, node: 2, replica: empty, stranded: true},
		"lost elsewhere":       {into, 2, empty, func(_ *cluster.RaftGroup, v *cluster.View) { v.Nodes = nil }, false, true},
		"still moving away":    {into, 2, empty, func(g *cluster.RaftGroup, _ *cluster.View) { g.ModRevision++ }, false, true},
		"edited by hand":       {into, 1, begun, func(g *cluster.RaftGroup, _ *cluster.View) { g.Initial = nil }, false, false},
		"recovered elsewhere": {into, 1, begun, func(g *cluster.RaftGroup, _ *cluster.View) {
			g.Recovered = &cluster.Recovery{Into: 200}
		}, false, true},
	} {
		v := &cluster.View{
			Topics: cluster.TopicMapOf(map[string]cluster.Topic{"a": {ID: "A"}}), Nodes: map[int32]cluster.Node{2: {}},
			Assignments: cluster.AssignmentMapOf(map[cluster.TopicPartition]cluster.Assignment{{Topic: "a"}: {TopicID: "A", Shard: c.assigned, Slot: 1}}),
			Status:      map[int32]cluster.NodeStatus{2: {Node: 2, Shards: map[int32]cluster.ShardStatus{into: {Term: 2}}}},
		}
		g := cluster.RaftGroup{ID: cluster.ShardID(into)}
		g.Initial, g.Replicas = []cluster.Replica{{ID: into - 1}}, []cluster.Replica{{Node: c.node, ID: c.replica, Incarnation: "i1"}}
		l.r.led = func(cluster.RaftGroupID) bool { return name != "its leader is silent" }
		if c.change != nil {
			c.change(&g, v)
		}
		v.Shards = map[int32]cluster.RaftGroup{into: g}
		s, p := successorsOf(v), partition.Identity{Slot: 7, TopicID: "A", Topic: "a"}
		got := [...]bool{released(v, source, p), l.r.superseded(s, source, p), l.r.stranded(s, source, p)}
		if want := [...]bool{c.assigned == into, c.superseded, c.stranded}; got != want {
			t.Errorf("%s: released, superseded and stranded are %v, want %v", name, got, want)
		}
	}
}
