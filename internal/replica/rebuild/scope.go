package rebuild

import (
	"github.com/raftsman/raftsman/internal/cluster"
)

// scope hides the changes of metadata that cannot concern this node's disk. Otherwise each new
// topic would restart the wait, and a cluster that keeps creating topics would never rebuild it.
type scope struct {
	// first is the first view from etcd. The disk has nothing of partitions that were placed later.
	first *cluster.View
	// shards has the first assignment that was seen of each shard's current generation. Later
	// ones add partitions, and do not change its replicas.
	shards map[int32]cluster.RaftGroup
}

// narrow returns v without those changes.
func (s *scope) narrow(v *cluster.View) *cluster.View {
	if v.Source != cluster.SourceEtcd || v.Frozen != "" {
		*s = scope{}
		return v
	}
	if s.first == nil {
		s.first = v
	}
	narrowed := *v
	withOld := make(map[int32]bool) // shards with a partition of the first view
	for tp, a := range v.Assignments.All() {
		if s.first.Assignments.Get(tp).TopicID == a.TopicID || s.first.IsBroken(tp) {
			withOld[a.Shard] = true
		} else {
			narrowed.Assignments.Delete(tp)
		}
	}
	narrowed.Shards = make(map[int32]cluster.RaftGroup)
	for shard, a := range v.Shards {
		if _, old := s.first.Shards[shard]; !old && !withOld[shard] && a.Split == nil {
			continue
		}
		if was, ok := s.shards[shard]; ok && was.Epoch == a.Epoch && was.Generation == a.Generation {
			a.ModRevision = was.ModRevision
		}
		narrowed.Shards[shard] = a
	}
	s.shards = narrowed.Shards
	return &narrowed
}
