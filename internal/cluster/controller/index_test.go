package controller

import (
	"fmt"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
)

// That the index changes no plan is an invariant of every plan in these tests. This one shows what it saves.
func TestPlanVisitsOnlyChangedTopics(t *testing.T) {
	m := newShardModel(t, 3)
	m.say("topic large id=large partitions=300 rf=3")
	m.say("topic other id=other partitions=1 rf=3")
	m.settle()
	visits := func(after, want string) {
		t.Helper()
		w := newWorld(&m.View, m.facts)
		if got := fmt.Sprint(w.open, len(w.partitions)); got != want {
			t.Errorf("after %s a plan visits %s, want %s", after, got, want)
		}
	}
	visits("nothing", "[] 0")

	m.say("topic small id=small partitions=3 rf=3")
	visits("a new topic", "[small] 3")
	m.step()
	visits("its placement", "[small] 3")
	visits("one more plan", "[] 0")

	m.Deleted["other"] = cluster.Tombstone{Topic: "other"}
	visits("a tombstone", "[other] 1")
	m.Topics.Delete("other")
	m.settle()
	visits("the deletion", "[] 0")
	if _, kept := m.facts.index.topics["other"]; kept {
		t.Error("the index keeps a deleted topic")
	}

	delete(m.Shards, m.shardOf("small", 0))
	visits("the loss of a shard's key", "[large small] 303")
	visits("one more plan without it", "[large small] 303")
}
