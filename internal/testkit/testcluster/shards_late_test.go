package testcluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func (s *sharded) awaitCopies(node int32, want int) {
	s.t.Helper()
	testwait.True(s.t, fmt.Sprint(want, " earlier copies"), func() bool {
		copies, _ := os.ReadDir(filepath.Join(s.dataDir(node), "partitions", "copies"))
		return len(copies) == want
	})
}

// TestSurvivorOfAMerge recovers from node 3, which was down when the merge began.
func TestSurvivorOfAMerge(t *testing.T) {
	t.Parallel()
	for _, merge := range []string{"planned", "ended", "forgotten"} {
		t.Run(merge, func(t *testing.T) {
			t.Parallel()
			s := startMergeable(t)
			a, old := s.assignment("a", 0), s.assignment("old", 0)
			if s.Stop(3); merge != "planned" {
				s.planMerge(a, old)
				s.awaitMerged()
			}
			s.Stop(1)
			s.Stop(2)
			switch merge {
			case "planned":
				s.planMerge(a, old)
			case "forgotten": // as after a week, neither etcd nor the node's view has the source
				_, err := s.etcd.Delete(t.Context(), fmt.Sprint("/raftsman/test/deleted/shard-", a.Shard))
				mustSucceed(t, errors.Join(err, os.Remove(filepath.Join(s.dataDir(3), "view.json"))))
			}
			s.launch(3)
			s.recoverShard(3, "a", 1000)
			s.read("a")
			s.read("old")
			s.awaitCopies(3, 0)
			for _, r := range old.Replicas {
				s.awaitFreed(t, 3, r.ID)
			}
			for _, r := range a.Replicas {
				s.awaitFreed(t, 3, r.ID)
			}
		})
	}
}

// recoverShard recovers a topic's first partition without nodes 1 and 2, once the node knows of its shard.
func (s *sharded) recoverShard(node int32, topic string, shard int32) {
	s.t.Helper()
	testwait.True(s.t, "the recovery to be accepted", func() bool {
		state := s.survivor(s.t, node, topic)
		return state.Shard == shard && state.Replica != 0 && s.recover(s.t, node, topic, 1, 2) == ""
	})
}

// TestLateNodeCatchesUpFromCopies: the copies outlast a restart, and their files become the new replica's.
func TestLateNodeCatchesUpFromCopies(t *testing.T) {
	t.Parallel()
	s := startMergeable(t)
	s.Stop(3)
	s.planMerge(s.assignment("a", 0), s.assignment("old", 0))
	s.awaitMerged()
	s.Stop(1)
	s.Stop(2)
	s.launch(3)
	s.awaitCopies(3, 2)
	s.Stop(3)
	files, err := filepath.Glob(filepath.Join(s.dataDir(3), "partitions", "copies", "*-1-*", "*.log"))
	mustSucceed(t, err)
	kept, err := os.Stat(files[0])
	mustSucceed(t, err)
	s.launch(3)
	s.launch(2)
	s.write("a", 1)
	s.awaitCopies(3, 0)
	if now, err := os.Stat(s.segments(3, s.assignment("a", 0))[0]); err != nil || !os.SameFile(kept, now) {
		t.Errorf("the first segment was fetched again (%v)", err)
	}
	s.read("a")
	s.read("old")
}

// TestAllDisksRevertedAcrossAMerge: no node has a log of the new shard to resume from.
func TestAllDisksRevertedAcrossAMerge(t *testing.T) {
	t.Parallel()
	s := startMergeable(t)
	reverts := []func(){s.snapshot(t, 1), s.snapshot(t, 2), s.snapshot(t, 3)}
	s.planMerge(s.assignment("a", 0), s.assignment("old", 0))
	s.awaitMerged()
	for i, revert := range reverts {
		s.Stop(int32(i + 1))
		revert()
	}
	for id := range int32(3) {
		s.launch(id + 1)
	}
	s.metadata(t).await("all nodes to report their copies", func(v *cluster.View) bool {
		return !slices.ContainsFunc(v.Shards[1000].Replicas, func(r cluster.Replica) bool {
			return v.Status[r.Node].Stateless[r.ID] == 0 || !slices.Contains(v.Status[r.Node].RolledBack, r.ID)
		})
	})
	s.awaitFinding(t, 1, "partitions-without-majority", "raftsman cluster accept-rollback")
	s.mustOperate("accept", `{"kind":"accept-rollback","force":true}`)
	s.read("a")
	s.read("old")
}
