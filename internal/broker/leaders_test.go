package broker

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// TestLeaderOfDeletedTopic: a topic that has a deleted one's name does not get its leader
// and epoch from a node that has not heard of the deletion yet.
func TestLeaderOfDeletedTopic(t *testing.T) {
	b := bareBroker(new(cluster.Store))
	leads := func(term uint64) map[string]map[int32]uint64 { return map[string]map[int32]uint64{"t": {0: term}} }
	v := &cluster.View{
		Topics: cluster.TopicMapOf(map[string]cluster.Topic{"t": {ID: "new", CreateRevision: 50}}),
		Status: map[int32]cluster.NodeStatus{2: {Leads: leads(6), Assignments: 49}, 3: {Leads: leads(2), Assignments: 50}},
	}
	if l, _ := b.Leader(v, "t", peers.PartitionID{TopicID: "new", Index: 0}); l.Node != 3 || l.Term != 2 {
		t.Errorf("node %d leads in term %d, want 3 in 2", l.Node, l.Term)
	}
}

// TestLostLeadersAreKnown: a partition whose leader is gone is not one that waits for its
// first.
func TestLostLeadersAreKnown(t *testing.T) {
	b := bareBroker(new(cluster.Store))
	v := &cluster.View{}
	for i := range int32(3) {
		v.Assignments.Set(cluster.TopicPartition{Topic: "t", Partition: i}, cluster.Assignment{TopicID: "id", Placement: cluster.Placement{Replicas: []cluster.Replica{{Node: 2, ID: 1}}}})
	}
	hearLeader(t, b, 2, peers.PartitionID{TopicID: "id", Index: 0}, 3, true) // dead
	hearLeader(t, b, 2, peers.PartitionID{TopicID: "id", Index: 1}, 3, true)
	hearLeader(t, b, 2, peers.PartitionID{TopicID: "id", Index: 1}, 3, false) // stepped down
	for i, want := range []bool{false, false, true, true} {                   // the last one is not placed yet
		if p := b.partition(v, "t", "id", int32(i), peers.Leader{}); p.Leader != -1 || p.Unled != want {
			t.Errorf("partition %d: leader %d, never led: %t, want none, %t", i, p.Leader, p.Unled, want)
		}
	}
}

// TestClaims: who leads the partitions of a topic is the same, asked for all of them or for
// each.
func TestClaims(t *testing.T) {
	seed := testseed.For(t)
	rnd := rand.New(rand.NewPCG(seed, 0))
	const partitions = 20
	v := &cluster.View{Topics: cluster.TopicMapOf(map[string]cluster.Topic{"t": {CreateRevision: 50}}), Status: make(map[int32]cluster.NodeStatus)}
	for node := range int32(10) {
		leads := map[string]map[int32]uint64{"t": {}, "other": {3: 1 << 20}}
		for range 10 { // some of them are of a topic that had more partitions
			leads["t"][rnd.Int32N(partitions+5)] = 10*rnd.Uint64N(100) + uint64(node) + 1 // a term has one leader
		}
		v.Status[node+1] = cluster.NodeStatus{Leads: leads, Assignments: 45 + rnd.Int64N(20)}
	}
	for i, got := range claimsOf(v, "t", partitions) {
		if want := claimOf(v, "t", int32(i)); got.Node != want.Node || got.Term != want.Term {
			t.Errorf("partition %d: node %d in term %d, want %d in %d", i, got.Node, got.Term, want.Node, want.Term)
		}
	}
}

// TestTopicCache: a topic is what it would be if it were made anew, and what was returned
// before stays as it was.
func TestTopicCache(t *testing.T) {
	t.Parallel()
	seed := testseed.For(t)
	rnd := rand.New(rand.NewPCG(seed, 0))
	var (
		c       topicCache
		changes peers.Notifier
		seen    = sight{view: new(cluster.View)}
		builds  int
	)
	leaders := make(map[peers.PartitionID]int32) // what is true
	sizes := map[string]int32{"a": 1, "b": 5, "c": 300}
	info := func(name string, i int32) backend.PartitionInfo {
		p := backend.PartitionInfo{Index: i, Leader: leaders[peers.PartitionID{TopicID: name + "-id", Index: i}]}
		if !seen.connected {
			p.Leader = -p.Leader
		}
		return p
	}
	get := func(name string) backend.TopicInfo {
		return c.get(name, name+"-id", seen, &changes, func() backend.TopicInfo {
			builds++
			all := backend.TopicInfo{Name: name}
			for i := range sizes[name] {
				all.Partitions = append(all.Partitions, info(name, i))
			}
			return all
		}, func(i int32) backend.PartitionInfo { return info(name, i) })
	}
	names := slices.Sorted(maps.Keys(sizes))
	type answer struct{ was, copied backend.TopicInfo }
	var before []answer
	for range 5_000 {
		name := names[rnd.IntN(len(names))]
		switch rnd.IntN(20) {
		case 0:
			seen.view = new(cluster.View)
		case 6:
			seen.connected = !seen.connected // nobody is told
		case 1:
			for i := range sizes[name] {
				leaders[peers.PartitionID{TopicID: name + "-id", Index: i}]++
			}
			changes.Notify()
		case 2, 3, 4, 5:
			var ids []peers.PartitionID
			for range 1 + rnd.IntN(5) {
				id := peers.PartitionID{TopicID: name + "-id", Index: rnd.Int32N(sizes[name])}
				leaders[id]++
				ids = append(ids, id)
			}
			changes.NotifyOf(ids...)
		default:
			got := get(name)
			for i, p := range got.Partitions {
				if want := info(name, int32(i)); p.Leader != want.Leader || p.Index != want.Index {
					t.Fatalf("%s/%d: %+v, want %+v", name, i, p, want)
				}
			}
			copied := got
			copied.Partitions = slices.Clone(got.Partitions)
			if before = append(before, answer{got, copied}); len(before) > 50 {
				before = before[1:]
			}
		}
	}
	for _, s := range before {
		if fmt.Sprint(s.was) != fmt.Sprint(s.copied) {
			t.Fatal("what was returned has changed")
		}
	}
	builds = 0
	get("c")
	for range 32 << 10 {
		changes.NotifyOf(peers.PartitionID{TopicID: "c-id", Index: 7})
		get("c")
	}
	if most := 3; builds > most {
		t.Errorf("built whole %d times, want %d at most", builds, most)
	}
}
