package testcluster

import (
	"os"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
)

// recoveredEnd returns the next offset of a partition that must have kept all that writeCold has uploaded.
func (s *tiered) recoveredEnd(topic string) int {
	s.t.Helper()
	end := int(s.offsetAt(topic, -1))
	if written := s.written[topic][0]; end < written-2*segmentRecords {
		s.t.Fatalf("%s has %d of %d records", topic, end, written)
	}
	return end
}

// TestTieredDisasters goes back to copies from before a merge and later uploads. A recovery takes these over.
// After a rollback, the same offsets are written again.
func TestTieredDisasters(t *testing.T) {
	t.Parallel()
	for _, disaster := range []string{"one survivor", "reverted disks"} {
		t.Run(disaster, func(t *testing.T) {
			t.Parallel()
			s := startTiered(t, 3)
			mustSucceed(t, s.metadata(t).store.SetRebalance(t.Context(), true))
			s.createTiered("a", 1)
			s.createAlone("old", 1)
			s.writeCold("a", 2)
			s.awaitApplied(3, "a")
			kept := s.written["a"][0]
			var reverts []func()
			if disaster == "one survivor" {
				s.Stop(3)
			} else {
				reverts = []func(){s.snapshot(t, 1), s.snapshot(t, 2), s.snapshot(t, 3)}
			}
			s.planMerge(s.assignment("a", 0), s.assignment("old", 0))
			s.awaitMerged()
			s.writeCold("a", 2)
			objects := s.objects("a", ".log")
			s.Stop(1)
			if s.Stop(2); reverts == nil {
				s.launch(3)
				s.recoverShard(3, "a", 1000)
				kept = s.recoveredEnd("a")
			} else {
				s.Stop(3)
				for i, revert := range reverts {
					revert()
					s.launch(int32(i + 1))
				}
				s.metadata(t).await("all nodes to report their copies", func(v *cluster.View) bool {
					return !slices.ContainsFunc(v.Shards[1000].Replicas, func(r cluster.Replica) bool {
						return v.Status[r.Node].Stateless[r.ID] == 0 || !slices.Contains(v.Status[r.Node].RolledBack, r.ID)
					})
				})
				s.awaitFinding(t, 1, "partitions-without-majority", "raftsman cluster accept-rollback")
				s.mustOperate("accept", `{"kind":"accept-rollback","force":true}`)
			}
			s.written["a"][0] = kept
			s.read("a")
			s.writeCold("a", 2)
			s.read("a")
			if _, err := os.Stat(objects[len(objects)-2]); err != nil { // the last may be an unfinished upload
				t.Errorf("the only copy of lost records is gone: %v", err)
			}
		})
	}
}

func TestRecoveryTakesOverAPartitionThatItMissed(t *testing.T) {
	t.Parallel()
	s := startTiered(t, 3)
	s.createTiered("a", 3)
	s.write("a", 1)
	s.awaitApplied(3, "a")
	s.Stop(3)
	s.createTiered("late", 1)
	s.writeCold("late", 2)
	shard := s.assignment("late", 0).Shard
	s.Stop(1)
	s.Stop(2)
	s.launch(3)
	s.recoverShard(3, "late", shard)
	s.written["late"][0] = s.recoveredEnd("late")
	s.writeCold("late", 1)
	s.read("late")
}
