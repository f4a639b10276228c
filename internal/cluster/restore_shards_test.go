package cluster_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
)

// TestRestoreInASplit loses etcd at each step of a split, with one node's view a step behind.
func TestRestoreInASplit(t *testing.T) {
	t.Parallel()
	c := testetcd.Start(t).Client(t)
	s := made(t, c, "")
	populate(t, c, s, 1)
	tp := cluster.TopicPartition{Topic: "t0"}
	member := s.View().Assignments.Get(tp)
	source := cluster.RaftGroup{ID: cluster.ShardID(1), NextSlot: 2, Placement: cluster.Placement{Epoch: 1, Generation: 3, Replicas: member.Replicas}}
	into := cluster.RaftGroup{ID: cluster.ShardID(5), NextSlot: 2, Split: &cluster.Split{From: 1, Partitions: []cluster.SplitPartition{{Slot: 1, TopicID: member.TopicID, Topic: "t0"}}},
		Placement: cluster.Placement{Epoch: 1, Generation: 4,
			Replicas: []cluster.Replica{{Node: 1, ID: 5, Incarnation: "i1"}, {Node: 2, ID: 6, Incarnation: "i2"}},
			Initial:  []cluster.Replica{{Node: 1, ID: 4, Incarnation: "i1"}}}}
	ended := into
	ended.Split = nil
	member.Shard, member.Slot = 1, 1
	put(t, c, "shards/1", source)
	var seen []cluster.Evidence
	steps := []struct {
		key   string
		value any
		shard int32 // that the partition is restored in
		open  bool  // the split is restored
	}{
		{"assignments/t0/0", member, 1, false}, {"shards/5", into, 1, true}, {"assignments/t0/0", member.In(into), 5, true}, {"shards/5", ended, 5, false},
	}
	for i, step := range steps {
		before := s.View().Revision
		put(t, c, step.key, step.value)
		s.sees(t, step.key, func(v *cluster.View) bool {
			return v.Revision > before && v.Assignments.Get(tp).Shard == step.shard && (v.Shards[5].Split != nil) == step.open
		})
		seen = append(seen, s.evidence(t, int32(1+i%2)))
	}
	if _, err := c.Delete(t.Context(), base, withPrefix); err != nil {
		t.Fatal(err)
	}
	s.sees(t, "the freeze", isFrozen)
	for i := 1; i < len(steps); i++ {
		behind := seen[i-1] // its replica of the source has not applied the seal, and is in a high term
		behind.Replicas = []cluster.ReplicaEvidence{{Topic: "t0", TopicID: member.TopicID, Shard: 1, Slot: 1, Replica: 1, Term: 99, Voters: []uint64{1, 2}, Epoch: 1, Generation: 9}}
		type value struct {
			cluster.RaftGroup
			Shard int32
		}
		got := map[string]value{}
		for _, w := range planOf(t, c, s, behind, seen[i]).Writes {
			var a value
			if json.Unmarshal([]byte(w.Value), &a) == nil {
				got[w.Key] = a
			}
		}
		if got["assignments/t0/0"].Shard != steps[i].shard || (got["shards/5"].Split != nil) != steps[i].open || got["shards/5"].NextSlot != 10_002 || got["shards/1"].NextSlot != 10_002 {
			t.Errorf("after step %d: %+v", i, got)
		}
	}
}

// A restore leaves a margin above the slots that replicas have used, and does not bring a retired shard back.
func TestRestoreOfShards(t *testing.T) {
	t.Parallel()
	c := testetcd.Start(t).Client(t)
	s := made(t, c, "")
	populate(t, c, s, 1)
	placement := s.View().Assignments.Get(cluster.TopicPartition{Topic: "t0"}).Placement
	put(t, c, "shards/1", cluster.RaftGroup{ID: cluster.ShardID(1), Placement: placement, NextSlot: 2})
	put(t, c, "shards/5", cluster.RaftGroup{ID: cluster.ShardID(5), Placement: placement, NextSlot: 2})
	put(t, c, "deleted/shard-5", cluster.Tombstone{Topic: "#shard", Deleted: time.Now()})
	s.sees(t, "the tombstone", func(v *cluster.View) bool { return v.IsDeleted(cluster.ShardID(5)) })
	seen := s.evidence(t, 1)
	seen.Replicas = []cluster.ReplicaEvidence{{Topic: "#shard", TopicID: "shard-1", Partition: 1, Replica: 1, NextSlot: 40}}
	if _, err := c.Delete(t.Context(), base, withPrefix); err != nil {
		t.Fatal(err)
	}
	written := map[string]string{}
	for _, w := range planOf(t, c, s, seen).Writes {
		written[w.Key] = w.Value
	}
	var g cluster.RaftGroup
	if err := json.Unmarshal([]byte(written["shards/1"]), &g); err != nil || g.NextSlot != 10_040 || written["shards/5"] != "" {
		t.Errorf("%v: %v", err, written)
	}
}
