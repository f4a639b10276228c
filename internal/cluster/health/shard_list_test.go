package health

import (
	"fmt"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
)

func TestShardsAreListedFromTheirKeys(t *testing.T) {
	g := cluster.RaftGroup{Placement: cluster.Placement{Replicas: []cluster.Replica{{Node: 2}, {Node: 1}, {Node: 3}}}}
	v := &cluster.View{
		Shards: map[int32]cluster.RaftGroup{1: g, 4: g, 7: g}, Deleted: map[string]cluster.Tombstone{"shard-7": {}}, Nodes: map[int32]cluster.Node{1: {}, 2: {}},
		Status: map[int32]cluster.NodeStatus{
			1: {Shards: map[int32]cluster.ShardStatus{1: {Term: 2}}},
			2: {Shards: map[int32]cluster.ShardStatus{1: {Term: 3, Lagging: []int32{3}}}},
		},
	}
	if got, want := fmt.Sprint(Shards(v)), "[{1 2 3 [2 1 3] [1 2]} {4 -1 0 [2 1 3] []}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
