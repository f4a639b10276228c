package cluster

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"uuid"

	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

func TestTrieAgreesWithMap(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(testseed.For(t), 0))
	var got *trie[int, int]
	want, serial := map[int]int{}, 0
	for round := range 80 {
		old, wantOld := got, maps.Clone(want)
		for range rnd.IntN(200) {
			key, keep := rnd.IntN(800), round < 30 && rnd.IntN(8) > 0 // it grows by two levels, and shrinks again
			serial++
			if got, want[key] = got.withIf(keep, key, serial), serial; !keep {
				delete(want, key)
			}
		}
		var changed []int
		var rebuilt *trie[int, int]
		for key := range 800 {
			value, ok := got.lookup(key)
			if value != want[key] || ok != (value > 0) {
				t.Fatalf("key %d has %d, %v; want %d", key, value, ok, want[key])
			}
			if rebuilt = rebuilt.withIf(ok, key, value); value != wantOld[key] {
				changed = append(changed, key)
			}
		}
		if got.len() != len(want) || !maps.Equal(maps.Collect(old.all()), wantOld) || !reflect.DeepEqual(got, rebuilt) {
			t.Fatalf("round %d: the length is wrong, the earlier trie has changed, or the shape depends on the history", round)
		}
		if keys := slices.Sorted(got.changedSince(old)); !slices.Equal(keys, changed) {
			t.Fatalf("changed keys: %v, want %v", keys, changed)
		}
	}
}

func TestTopicsByID(t *testing.T) {
	id := uuid.New()
	v := &View{Topics: TopicMapOf(map[string]Topic{"a": {ID: id.String()}, "copy": {ID: id.String()}, "odd": {ID: "no uuid"}})}
	v.Topics.Set("copy", Topic{ID: "another"})
	if name, ok := v.Topics.NameOf(id); name != "a" || !ok {
		t.Errorf("got %q, %v", name, ok)
	}
	if name, _, _ := v.TopicByID("no uuid"); name != "odd" {
		t.Errorf("got %q", name)
	}
	v.Topics.Delete("a")
	for _, id := range []uuid.UUID{id, uuid.Nil()} {
		if name, ok := v.Topics.NameOf(id); ok {
			t.Errorf("%v names %q", id, name)
		}
	}
}

func TestAssignmentIndexes(t *testing.T) {
	var m AssignmentMap
	set := func(partition, shard, node int32) {
		m.Set(TopicPartition{"t", partition}, Assignment{Shard: shard, Placement: Placement{Replicas: []Replica{{Node: node}}}})
	}
	set(0, 0, 1)
	set(1, 7, 1)
	set(2, 7, 1)
	set(0, 7, 2)
	m.Delete(TopicPartition{"t", 1})
	if got := fmt.Sprint(len(maps.Collect(m.InShard(0))), len(maps.Collect(m.InShard(7))), m.ReplicasOn(1), m.ReplicasOn(2)); got != "0 2 1 1" {
		t.Errorf("solos, in the shard, on node 1, on node 2: %s", got)
	}
}
