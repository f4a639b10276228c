package node

import (
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/kafka"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// TestLeadersAreTold: whatever a node says of itself at once and from several
// goroutines, its peer knows the last of it, and in few messages.
func TestLeadersAreTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := slog.New(slog.DiscardHandler)
		var mu sync.Mutex
		changed := make(map[partitionID]bool)
		messages := 0
		there := newLeaders(2, func() []int32 { return nil }, nil, func(ids []partitionID) {
			mu.Lock()
			defer mu.Unlock()
			for _, id := range ids {
				changed[id] = true
			}
		}, log)
		here := newLeaders(1, func() []int32 { return []int32{2} }, func(to int32, msg []byte) {
			messages++
			if _, err := there.receive(1, msg); to != 2 || err != nil {
				t.Error(to, err)
			}
		}, func([]partitionID) {}, log)
		const partitions, rounds = 1000, 20
		var wg sync.WaitGroup
		for i := range int32(partitions) {
			wg.Go(func() {
				id := partitionID{"t", i}
				for term := range uint64(rounds) {
					leads := term%3 != 0 || term == 0
					here.set(id, 7, term+1, leads)
					here.setInSync(id, 7, term+1, []int32{1, int32(term)})
					if rand.IntN(100) == 0 {
						here.tellAll(2)
					}
				}
			})
		}
		wg.Wait()
		if err := here.close(); err != nil {
			t.Fatal(err)
		}
		if len(changed) != partitions {
			t.Errorf("%d of %d partitions have changed", len(changed), partitions)
		}
		for id, want := range here.led() {
			if got, ok := there.of(id); !ok || got.term != want.term || !slices.Equal(got.inSync, want.inSync) {
				t.Fatalf("%v: the peer knows %+v, %v; it is %+v", id, got, ok, want)
			}
		}
		if here.count() != partitions {
			t.Errorf("%d led", here.count())
		}
		t.Logf("%d messages for %d changes", messages, partitions*rounds)
	})
}

// TestInSyncIsInherited: who was in sync with the former leader is so with the next one,
// until that one knows better.
func TestInSyncIsInherited(t *testing.T) {
	l := newLeaders(1, func() []int32 { return nil }, nil, func([]partitionID) {}, slog.New(slog.DiscardHandler))
	told, fresh := partitionID{"t", 0}, partitionID{"t", 1}
	for _, leading := range []bool{true, false} { // it led, and stepped down
		msg := l.encode([]leaderRecord{{TopicID: "t", Term: 4, Leading: leading, InSync: []int32{2, 3}}})
		if _, err := l.receive(2, msg); err != nil {
			t.Fatal(err)
		}
	}
	for id, want := range map[partitionID][]int32{told: {1, 2, 3}, fresh: {1}} {
		l.set(id, 7, 5, true)
		if got, ok := l.of(id); !ok || got.node != 1 || !slices.Equal(got.inSync, want) {
			t.Errorf("%v: %+v, want %v in sync", id, got, want)
		}
	}
	l.setInSync(told, 7, 5, []int32{1})
	if got, _ := l.of(told); !slices.Equal(got.inSync, []int32{1}) {
		t.Errorf("%v in sync, though the leader knows better", got.inSync)
	}
	l.set(told, 7, 5, false)
	l.setInSync(told, 7, 5, []int32{1, 2}) // it was looked at before
	if _, leads := l.of(told); leads || l.count() != 1 {
		t.Error("a leader that has stepped down leads again, since its followers were looked at")
	}
}

// TestFormerReplicaIsLate: a partition that was moved away and back has two replicas here for
// a while. That the old one has stepped down may be heard after the new one leads.
func TestFormerReplicaIsLate(t *testing.T) {
	l, id := newLeaders(1, func() []int32 { return nil }, nil, func([]partitionID) {}, slog.New(slog.DiscardHandler)), partitionID{"t", 0}
	l.set(id, 7, 4, true)
	l.set(id, 9, 5, true)
	l.set(id, 7, 5, false)
	if got, leads := l.of(id); !leads || got.term != 5 || l.count() != 1 {
		t.Errorf("%+v leads, want replica 9 in term 5", got)
	}
}

// TestFormerLeaderIsLate: what a leader of an earlier term has told may come last.
func TestFormerLeaderIsLate(t *testing.T) {
	l := newLeaders(1, nil, nil, func([]partitionID) {}, slog.New(slog.DiscardHandler))
	for i, term := range []uint64{5, 4} {
		if _, err := l.receive(int32(2+i), l.encode([]leaderRecord{{TopicID: "t", Term: term, Leading: true}})); err != nil {
			t.Fatal(err)
		}
	}
	if got, _ := l.of(partitionID{"t", 0}); got.node != 2 {
		t.Errorf("%+v leads, want node 2", got)
	}
}

// TestLeadersOfNewTopicsAreKept: a peer may tell of a topic that this node's view does
// not have yet.
func TestLeadersOfNewTopicsAreKept(t *testing.T) {
	metrics, err := partition.NewMetrics(prometheus.NewRegistry(), 0)
	if err != nil {
		t.Fatal(err)
	}
	n := &Node{leaders: newLeaders(1, nil, nil, func([]partitionID) {}, slog.New(slog.DiscardHandler)), replicas: &replicas{metrics: metrics}, verifier: new(verifier)}
	var told []leaderRecord
	for _, id := range []string{"old", "deleted", "unseen", "new"} {
		told = append(told, leaderRecord{TopicID: id, Term: 1, Leading: true})
	}
	if _, err := n.leaders.receive(2, n.leaders.encode(told)); err != nil {
		t.Fatal(err)
	}
	before := &cluster.View{Source: cluster.SourceEtcd, Topics: map[string]cluster.Topic{"a": {ID: "old"}, "b": {ID: "deleted"}}}
	n.forgetLeaders(before, &cluster.View{
		Source: cluster.SourceEtcd, Topics: map[string]cluster.Topic{"a": {ID: "old"}}, Deleted: map[string]cluster.Tombstone{"unseen": {}},
	})
	for id, want := range map[string]bool{"old": true, "deleted": false, "unseen": false, "new": true} {
		if _, known := n.leaders.of(partitionID{id, 0}); known != want {
			t.Errorf("the leader of the topic %s is known: %v", id, known)
		}
	}
}

// TestLeaderOfDeletedTopic: a topic that has a deleted one's name does not get its leader
// and epoch from a node that has not heard of the deletion yet.
func TestLeaderOfDeletedTopic(t *testing.T) {
	n := &Node{dir: new(dataDir), store: new(cluster.Store), replicas: new(replicas), leaders: newLeaders(1, nil, nil, nil, nil)}
	leads := func(term uint64) map[string]map[int32]uint64 { return map[string]map[int32]uint64{"t": {0: term}} }
	v := &cluster.View{
		Topics: map[string]cluster.Topic{"t": {ID: "new", CreateRevision: 50}},
		Status: map[int32]cluster.NodeStatus{2: {Leads: leads(6), Assignments: 49}, 3: {Leads: leads(2), Assignments: 50}},
	}
	if l, _ := (backend{n}).leader(v, "t", partitionID{"new", 0}); l.node != 3 || l.term != 2 {
		t.Errorf("node %d leads in term %d, want 3 in 2", l.node, l.term)
	}
}

// TestLostLeadersAreKnown: a partition whose leader is gone is not one that waits for its
// first.
func TestLostLeadersAreKnown(t *testing.T) {
	n := &Node{dir: new(dataDir), store: new(cluster.Store), replicas: new(replicas), leaders: newLeaders(1, nil, nil, nil, nil)}
	v := &cluster.View{Assignments: make(map[cluster.TopicPartition]cluster.Assignment)}
	for i := range int32(3) {
		v.Assignments[cluster.TopicPartition{Topic: "t", Partition: i}] = cluster.Assignment{TopicID: "id", Replicas: []cluster.Replica{{Node: 2, ID: 1}}}
	}
	n.leaders.known[partitionID{"id", 0}] = leader{node: 2, term: 3} // dead
	n.leaders.known[partitionID{"id", 1}] = leader{term: 3}          // stepped down
	for i, want := range []bool{false, false, true, true} {          // the last one is not placed yet
		if p := (backend{n}).partition(v, "t", "id", int32(i), leader{}); p.Leader != -1 || p.Unled != want {
			t.Errorf("partition %d: leader %d, never led: %t, want none, %t", i, p.Leader, p.Unled, want)
		}
	}
}

// TestClaims: who leads the partitions of a topic is the same, asked for all of them or for
// each.
func TestClaims(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rnd := rand.New(rand.NewPCG(seed, 0))
	const partitions = 20
	v := &cluster.View{Topics: map[string]cluster.Topic{"t": {CreateRevision: 50}}, Status: make(map[int32]cluster.NodeStatus)}
	for node := range int32(10) {
		leads := map[string]map[int32]uint64{"t": {}, "other": {3: 1 << 20}}
		for range 10 { // some of them are of a topic that had more partitions
			leads["t"][rnd.Int32N(partitions+5)] = 10*rnd.Uint64N(100) + uint64(node) + 1 // a term has one leader
		}
		v.Status[node+1] = cluster.NodeStatus{Leads: leads, Assignments: 45 + rnd.Int64N(20)}
	}
	for i, got := range claimsOf(v, "t", partitions) {
		if want := claimOf(v, "t", int32(i)); got.node != want.node || got.term != want.term {
			t.Errorf("partition %d: node %d in term %d, want %d in %d", i, got.node, got.term, want.node, want.term)
		}
	}
}

// TestTopicCache: a topic is what it would be if it were made anew, and what was returned
// before stays as it was.
func TestTopicCache(t *testing.T) {
	t.Parallel()
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rnd := rand.New(rand.NewPCG(seed, 0))
	var (
		c       topicCache
		changes changes
		seen    = sight{view: new(cluster.View)}
		builds  int
	)
	leaders := make(map[partitionID]int32) // what is true
	sizes := map[string]int32{"a": 1, "b": 5, "c": 300}
	info := func(name string, i int32) kafka.PartitionInfo {
		p := kafka.PartitionInfo{Index: i, Leader: leaders[partitionID{name + "-id", i}]}
		if !seen.connected {
			p.Leader = -p.Leader
		}
		return p
	}
	get := func(name string) kafka.TopicInfo {
		return c.get(name, name+"-id", seen, &changes, func() kafka.TopicInfo {
			builds++
			all := kafka.TopicInfo{Name: name}
			for i := range sizes[name] {
				all.Partitions = append(all.Partitions, info(name, i))
			}
			return all
		}, func(i int32) kafka.PartitionInfo { return info(name, i) })
	}
	names := slices.Sorted(maps.Keys(sizes))
	type answer struct{ was, copied kafka.TopicInfo }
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
				leaders[partitionID{name + "-id", i}]++
			}
			changes.notify()
		case 2, 3, 4, 5:
			var ids []partitionID
			for range 1 + rnd.IntN(5) {
				id := partitionID{name + "-id", rnd.Int32N(sizes[name])}
				leaders[id]++
				ids = append(ids, id)
			}
			changes.notifyOf(ids...)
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
	for range 2 * mostSome {
		changes.notifyOf(partitionID{"c-id", 7})
		get("c")
	}
	if most := 3; builds > most {
		t.Errorf("built whole %d times, want %d at most", builds, most)
	}
}
