package health

import (
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// Shard is a shard as its key and the nodes' statuses in etcd describe it.
type Shard struct {
	Number   int32   `json:"shard"`
	Leader   int32   `json:"leader"` // -1: none
	Term     uint64  `json:"term"`
	Replicas []int32 `json:"replicas"` // nodes, the preferred leader first
	InSync   []int32 `json:"in_sync"`
}

// Shards returns all shards in order, including those without partitions.
func Shards(v *cluster.View) []Shard {
	all := []Shard{}
	for _, number := range slices.Sorted(maps.Keys(v.Shards)) {
		if v.IsDeleted(cluster.ShardID(number)) {
			continue
		}
		s := Shard{Number: number, Leader: -1, InSync: []int32{}}
		for node := range v.Nodes {
			if term := v.Status[node].Shards[number].Term; term > s.Term {
				s.Leader, s.Term = node, term
			}
		}
		for _, r := range v.Shards[number].Replicas {
			if s.Replicas = append(s.Replicas, r.Node); s.Leader > 0 && !slices.Contains(v.Status[s.Leader].Shards[number].Lagging, r.Node) {
				s.InSync = append(s.InSync, r.Node)
			}
		}
		slices.Sort(s.InSync)
		all = append(all, s)
	}
	return all
}
