package rebuild

import (
	"maps"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
)

func TestScopeKeepsWhatTheDiskMayHold(t *testing.T) {
	type assignments = map[cluster.TopicPartition]cluster.Assignment
	var s scope
	s.narrow(&cluster.View{}) // not from etcd
	s.narrow(&cluster.View{Source: cluster.SourceEtcd, Frozen: "etcd was emptied"})
	s.narrow(&cluster.View{
		Source:      cluster.SourceEtcd,
		Assignments: cluster.AssignmentMapOf(assignments{{Topic: "alone"}: {TopicID: "a"}, {Topic: "split"}: {TopicID: "b", Shard: 1}, {Topic: "again"}: {TopicID: "c"}}),
		Shards:      map[int32]cluster.RaftGroup{1: {Placement: cluster.Placement{Generation: 1, ModRevision: 10}}, 2: {Placement: cluster.Placement{Generation: 1, ModRevision: 10}}},
	})
	later := &cluster.View{
		Source: cluster.SourceEtcd,
		Assignments: cluster.AssignmentMapOf(assignments{
			{Topic: "alone"}: {TopicID: "a"}, {Topic: "split"}: {TopicID: "b", Shard: 3},
			{Topic: "again"}: {TopicID: "d", Shard: 1}, {Topic: "new"}: {TopicID: "e", Shard: 5},
		}),
		Shards: map[int32]cluster.RaftGroup{
			1: {Placement: cluster.Placement{Generation: 1, ModRevision: 20}}, // got a partition
			2: {Placement: cluster.Placement{Generation: 2, ModRevision: 20}}, // got other replicas
			3: {Placement: cluster.Placement{ModRevision: 20}},
			4: {Split: &cluster.Split{From: 2}, Placement: cluster.Placement{ModRevision: 20}},
			5: {Placement: cluster.Placement{ModRevision: 20}},
		},
	}
	got := s.narrow(later)
	topics, revisions := map[string]bool{}, map[int32]int64{}
	for tp := range got.Assignments.All() {
		topics[tp.Topic] = true
	}
	for shard, a := range got.Shards {
		revisions[shard] = a.ModRevision
	}
	if !maps.Equal(topics, map[string]bool{"alone": true, "split": true}) || !maps.Equal(revisions, map[int32]int64{1: 10, 2: 20, 3: 20, 4: 20}) {
		t.Errorf("topics %v, and revisions of shards %v", topics, revisions)
	}
	if later.Assignments.Len() != 4 || later.Shards[1].ModRevision != 20 {
		t.Error("the store's view was changed")
	}
}
