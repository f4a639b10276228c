package testcluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// TestTieredFullShard evicts 1,000 partitions of one shard in the same round, and reads them with one consumer.
func TestTieredFullShard(t *testing.T) {
	long(t)
	const partitions, segments = 1000, 2
	s := startTiered(t, 3, func(cfg *node.Config) { cfg.UpkeepInterval = 500 * time.Millisecond })
	s.createTiered("t", partitions, "segment.bytes=1024", "local.retention.bytes=1000000")
	awaitObjects := func(want int) {
		t.Helper()
		for have := len(s.objects("t", ".log")); have != want; { // a slow disk needs longer than one wait
			before := have
			testwait.True(t, fmt.Sprintf("%d remote segments to become %d", have, want), func() bool {
				have = len(s.objects("t", ".log"))
				return have == want || max(have-before, before-have) >= partitions/4
			})
		}
	}
	s.write("t", 1)
	mustSucceed(t, s.metadata(t).store.SetRebalance(t.Context(), true))
	for p := range 3 {
		s.mustOperate(fmt.Sprint("lead-", p), fmt.Sprintf(`{"kind":"transfer","shard":%d,"node":1}`, s.assignment("t", p).Shard))
	}
	s.mustOperate("merge", fmt.Sprintf(`{"kind":"merge","shards":[%d,%d,%d]}`, s.assignment("t", 0).Shard, s.assignment("t", 1).Shard, s.assignment("t", 2).Shard))
	merged := s.assignment("t", 0).Shard
	for range segments {
		s.write("t", 1)
	}
	awaitObjects(partitions * segments)
	mustSucceed(t, set(t.Context(), s.admin, "t", "local.retention.bytes", "1"))
	s.awaitEvicted("t", segments)
	s.read("t")
	mustSucceed(t, set(t.Context(), s.admin, "t", "retention.bytes", "1"))
	awaitObjects(0)
	for _, a := range s.keys("assignments/t/") {
		if a.Shard != merged {
			t.Fatalf("a partition is in shard %d, want %d", a.Shard, merged)
		}
	}
}
