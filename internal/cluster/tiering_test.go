package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// Node 1 reads the store, and node 2 holds a replica.
func TestAgreementOnTheStore(t *testing.T) {
	check := func(second *Node, readers []int32, shared, agreed string) {
		t.Helper()
		v := View{TieredStorage: TieredStorage{ID: "s", Nodes: readers}, Nodes: map[int32]Node{1: {StoreID: "s"}}}
		v.Shards = map[int32]RaftGroup{1: {Placement: Placement{Replicas: []Replica{{Node: 1}, {Node: 2}}}}}
		if second != nil {
			v.Nodes[2] = *second
		}
		if s, a := fmt.Sprint(v.StoreShared()), fmt.Sprint(v.StoreAgreed()); !strings.Contains(s, shared) || !strings.Contains(a, agreed) {
			t.Errorf("shared: %s; agreed: %s", s, a)
		}
	}
	const ok = "<nil>"
	check(&Node{StoreID: "s"}, []int32{1, 2}, ok, ok)
	check(nil, []int32{1, 2}, ok, ok)
	check(nil, []int32{1}, "node 2 is down", "node 2 is down")
	check(&Node{StoreID: "s"}, []int32{1}, "try again", "try again")
	check(&Node{}, []int32{1}, "node 2 has no tiered storage", "node 2 has no tiered storage")
	check(&Node{StoreError: "unmounted"}, nil, "node 2: unmounted", "node 2: unmounted")
	check(&Node{StoreError: "unmounted"}, []int32{1, 2}, ok, "node 2: unmounted")
}

func TestRaisingListsTopicsThatBecomeTiered(t *testing.T) {
	v := View{
		Level: Level{Level: featurelevel.Tiering - 1}, Nodes: map[int32]Node{1: {Level: featurelevel.Tiering}},
		Topics: TopicMapOf(map[string]Topic{"old": {Config: map[string]string{"remote.storage.enable": "true"}}, "plain": {}}),
	}
	if note := v.Levels(false).TieringNote(); !strings.HasSuffix(note, ": old") {
		t.Errorf("before the raise: %q", note)
	}
	v.Level.Level++
	if note := v.Levels(false).TieringNote(); note != "" {
		t.Errorf("after the raise: %q", note)
	}
}
