package replica

import (
	"fmt"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
)

func TestChooseClosed(t *testing.T) {
	type topics = map[string]int
	check := func(limit int, open int32, want string, shards ...topics) {
		t.Helper()
		var groups []*groupLoad
		for i, byTopic := range shards {
			g := &groupLoad{id: cluster.ShardID(int32(i + 1)), open: int32(i+1) == open, byTopic: byTopic}
			for _, n := range byTopic {
				g.total += n
			}
			groups = append(groups, g)
		}
		closed, unopened := chooseClosed(groups, limit)
		var numbers []int32
		for _, g := range groups {
			if closed[g.id] {
				numbers = append(numbers, g.id.Shard())
			}
		}
		if got := fmt.Sprint(numbers, unopened.TooLarge, unopened.Sharing); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	check(10, 0, "[] [] []", topics{"big": 8, "a": 2})
	check(10, 0, "[1 2] [big] []", topics{"big": 6}, topics{"big": 6}, topics{"a": 2})
	check(10, 0, "[1] [big] [a]", topics{"big": 6, "a": 1}, topics{"big": 6, "b": 4})
	check(10, 1, "[2] [big] [b]", topics{"big": 6, "a": 1}, topics{"big": 6, "b": 4})
	check(10, 0, "[2] [big] [b]", topics{"big": 6, "a": 1}, topics{"big": 6, "b": 4}, topics{"c": 1})
}

func TestShardOverTheLimitOpensAfterDeletion(t *testing.T) {
	withAndWithoutManifest(t, func(t *testing.T, n *twoTopics) {
		n.must(n.r.closeReplica(71))
		n.r.maxReplicas = 1
		n.bigSeen.Store(false)
		n.reconcile()
		if got := fmt.Sprint(n.r.UnopenedTopics()); len(n.r.Replicas()) > 0 || got != "{[big] [small]}" {
			t.Fatalf("%d replicas are open, and %s are reported", len(n.r.Replicas()), got)
		}
		n.dropBig(true)
		if offsets, _ := n.await(smallPartition).Offsets(); offsets.HighWatermark != 30 {
			t.Errorf("the small topic has %d of 30 records", offsets.HighWatermark)
		}
		if got := fmt.Sprint(n.r.UnopenedTopics()); n.bigSeen.Load() || got != "{[] []}" {
			t.Errorf("the deleted topic was opened: %t; %s are reported", n.bigSeen.Load(), got)
		}
		n.wantSlots(1)
	})
}
