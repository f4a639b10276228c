package cluster

import (
	"slices"
	"testing"
)

// The values are as release 0.2.0 writes them.
func TestRaftGroupsKeepTheirStoredForm(t *testing.T) {
	const placement = `"replicas":[{"node":1,"id":7,"incarnation":"i"}],"epoch":1,"generation":2,"fence":3`
	stored := map[string]string{
		"assignments/t/7": `{"topic_id":"T",` + placement + `}`,
		"assignments/t/1": `{"topic_id":"T",` + placement + `,"shard":7,"slot":1}`,
		"shards/7": `{"topic_id":"shard-7",` + placement + `,"next_slot":2,"split":{"from":4,` +
			`"partitions":[{"slot":1,"topic_id":"T","topic":"t","partition":1}],"at":"2026-01-01T00:00:00Z"}}`,
	}
	d := revise(Keys{}, &View{}, func(key string, _ item, err error) { t.Errorf("%s: %v", key, err) })
	for key, value := range stored {
		d.put(key, item{value: []byte(value)})
	}
	check := func(key string, value any) {
		if got, err := Encode(value); err != nil || string(got) != stored[key] {
			t.Errorf("%s is written as %s, %v", key, got, err)
		}
	}
	for tp, a := range d.next.Assignments.All() {
		check(tp.key(), a)
	}
	var names []string
	for g := range d.next.RaftGroups() {
		check(Keys{}.RaftGroup(g.ID), g)
		topic, topicID, partition := g.ID.Encode()
		if found, _ := d.next.RaftGroup(DecodeRaftGroupID(topic, topicID, partition)); found.ID != g.ID {
			t.Errorf("%s is decoded as %s", g.ID, found.ID)
		}
		names = append(names, g.ID.String(), Tombstone{Topic: topic}.Subject(topicID), topic)
	}
	if want := []string{"t/7", "topic t", "t", "shard 7", "shard 7", "#shard"}; !slices.Equal(names, want) {
		t.Errorf("names %q, want %q", names, want)
	}
	for _, id := range []RaftGroupID{{}, ShardID(4), SoloID(TopicPartition{"t", 7}, "deleted"), SoloID(TopicPartition{"t", 1}, "T")} {
		if g, ok := d.next.RaftGroup(id); ok {
			t.Errorf("%#v is found as %s", id, g.ID)
		}
	}
}

// Generations may start lower after a restore of the metadata, so the epoch decides first.
func TestPlacementOrder(t *testing.T) {
	for other, want := range map[[2]int64]int{{2, 5}: 0, {2, 6}: -1, {3, 1}: -1, {2, 4}: 1, {1, 9}: 1} {
		if got := (Placement{Epoch: 2, Generation: 5}).Compare(other[0], other[1]); got != want {
			t.Errorf("2.5 compared with %v is %d, want %d", other, got, want)
		}
	}
}
