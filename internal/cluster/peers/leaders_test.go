package peers

import (
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
	"github.com/raftsman/raftsman/internal/testkit/peertest"
)

// TestLeadersAreTold: whatever a node says of itself at once and from several
// goroutines, its peer knows the last of it, and in few messages.
func TestLeadersAreTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := slog.New(slog.DiscardHandler)
		var mu sync.Mutex
		changed := make(map[PartitionID]bool)
		messages := 0
		there := NewLeaders(2, func() []int32 { return nil }, nil, func(ids []PartitionID) {
			mu.Lock()
			defer mu.Unlock()
			for _, id := range ids {
				changed[id] = true
			}
		}, log)
		net := &peertest.Loopback{From: 1}
		there.Listen(net)
		here := NewLeaders(1, func() []int32 { return []int32{2} }, peertest.SendFunc(func(to int32, kind byte, msg []byte) {
			messages++
			if _, err := net.Deliver(kind, msg); to != 2 || err != nil {
				t.Error(to, err)
			}
		}), func([]PartitionID) {}, log)
		const partitions, rounds = 1000, 20
		var wg sync.WaitGroup
		for i := range int32(partitions) {
			wg.Go(func() {
				id := PartitionID{"t", i}
				for term := range uint64(rounds) {
					leads := term%3 != 0 || term == 0
					here.Set(id, 7, term+1, leads)
					here.SetInSync(solo(id), 7, term+1, []int32{1, int32(term)})
					if rand.IntN(100) == 0 {
						here.SendAll(2)
					}
				}
			})
		}
		wg.Wait()
		if err := here.Close(); err != nil {
			t.Fatal(err)
		}
		if len(changed) != partitions {
			t.Errorf("%d of %d partitions have changed", len(changed), partitions)
		}
		for id, want := range here.Led() {
			if got, ok := there.Of(id); !ok || got.Term != want.Term || !slices.Equal(got.InSync, want.InSync) {
				t.Fatalf("%v: the peer knows %+v, %v; it is %+v", id, got, ok, want)
			}
		}
		if here.Count() != partitions {
			t.Errorf("%d led", here.Count())
		}
		t.Logf("%d messages for %d changes", messages, partitions*rounds)
	})
}

// TestInSyncIsInherited: who was in sync with the former leader is so with the next one,
// until that one knows better.
func TestInSyncIsInherited(t *testing.T) {
	l := NewLeaders(1, func() []int32 { return nil }, nil, func([]PartitionID) {}, slog.New(slog.DiscardHandler))
	told, fresh := PartitionID{"t", 0}, PartitionID{"t", 1}
	for _, leading := range []bool{true, false} { // it led, and stepped down
		l.handleLeaders(2, leaderMessage{Leads: []leaderRecord{{subject: subject{TopicID: "t"}, Term: 4, Leading: leading, InSync: []int32{2, 3}}}})
	}
	for id, want := range map[PartitionID][]int32{told: {1, 2, 3}, fresh: {1}} {
		l.Set(id, 7, 5, true)
		if got, ok := l.Of(id); !ok || got.Node != 1 || !slices.Equal(got.InSync, want) {
			t.Errorf("%v: %+v, want %v in sync", id, got, want)
		}
	}
	l.SetInSync(solo(told), 7, 5, []int32{1})
	if got, _ := l.Of(told); !slices.Equal(got.InSync, []int32{1}) {
		t.Errorf("%v in sync, though the leader knows better", got.InSync)
	}
	l.Set(told, 7, 5, false)
	l.SetInSync(solo(told), 7, 5, []int32{1, 2}) // it was looked at before
	if _, leads := l.Of(told); leads || l.Count() != 1 {
		t.Error("a leader that has stepped down leads again, since its followers were looked at")
	}
}

// TestFormerReplicaIsLate: a partition that was moved away and back has two replicas here for
// a while. That the old one has stepped down may be heard after the new one leads.
func TestFormerReplicaIsLate(t *testing.T) {
	l, id := NewLeaders(1, func() []int32 { return nil }, nil, func([]PartitionID) {}, slog.New(slog.DiscardHandler)), PartitionID{"t", 0}
	l.Set(id, 7, 4, true)
	l.Set(id, 9, 5, true)
	l.Set(id, 7, 5, false)
	if got, leads := l.Of(id); !leads || got.Term != 5 || l.Count() != 1 {
		t.Errorf("%+v leads, want replica 9 in term 5", got)
	}
}

// TestFormerLeaderIsLate: what a leader of an earlier term has told may come last.
func TestFormerLeaderIsLate(t *testing.T) {
	l := NewLeaders(1, nil, nil, func([]PartitionID) {}, slog.New(slog.DiscardHandler))
	for i, term := range []uint64{5, 4} {
		l.handleLeaders(int32(2+i), leaderMessage{Leads: []leaderRecord{{subject: subject{TopicID: "t"}, Term: term, Leading: true}}})
	}
	if got, _ := l.Of(PartitionID{"t", 0}); got.Node != 2 {
		t.Errorf("%+v leads, want node 2", got)
	}
}

// TestLeadersOfNewTopicsAreKept: a peer may tell of a topic that this node's view does
// not have yet.
func TestLeadersOfNewTopicsAreKept(t *testing.T) {
	before := &cluster.View{Source: cluster.SourceEtcd, Topics: cluster.TopicMapOf(map[string]cluster.Topic{"a": {ID: "old"}, "b": {ID: "deleted"}})}
	exists := Survivors(before, &cluster.View{
		Source: cluster.SourceEtcd, Topics: cluster.TopicMapOf(map[string]cluster.Topic{"a": {ID: "old"}}), Deleted: map[string]cluster.Tombstone{"unseen": {}},
	})
	for id, want := range map[string]bool{"old": true, "deleted": false, "unseen": false, "new": true} {
		if known := exists(PartitionID{id, 0}); known != want {
			t.Errorf("the leader of the topic %s is known: %v", id, known)
		}
	}
}

func solo(id PartitionID) cluster.RaftGroupID {
	return cluster.SoloID(cluster.TopicPartition{Topic: "t", Partition: id.Index}, id.TopicID)
}

// A shard's partitions share its in-sync set, and the shard never counts as a partition.
func TestShardLeaders(t *testing.T) {
	notified := map[PartitionID]bool{}
	l := NewLeaders(1, func() []int32 { return nil }, nil, func(ids []PartitionID) {
		for _, id := range ids {
			notified[id] = true
		}
	}, nil)
	defer l.Close()
	shard, early, late, outside := cluster.ShardID(7), PartitionID{"T", 0}, PartitionID{"T", 1}, PartitionID{"T", 7}
	l.SetShard(shard, 70, 3, true)
	l.Set(early, 70, 3, true)
	l.Set(outside, 80, 3, true)
	l.SetInSync(shard, 70, 3, []int32{1, 2})
	l.Set(late, 70, 3, true)
	for id, want := range map[PartitionID][]int32{early: {1, 2}, late: {1, 2}, outside: {1}} {
		if got, _ := l.Of(id); !slices.Equal(got.InSync, want) {
			t.Errorf("%v: in sync %v, want %v", id, got.InSync, want)
		}
	}
	if l.Count() != 3 || len(notified) != 3 || l.LedShards()[7].Term != 3 {
		t.Errorf("leads %v and %v, notified %v", l.Led(), l.LedShards(), notified)
	}
	var net peertest.Loopback
	l.Listen(&net)
	reply, err := net.Deliver(peercall.KindWhoLeads.Number, []byte(`{"partitions":[{"topic_id":"shard-7","partition":7}]}`))
	if want := `{"from":1,"leads":[{"topic_id":"shard-7","partition":7,"term":3,"leading":true,"in_sync":[1,2]}]}`; err != nil || string(reply) != want {
		t.Errorf("reply %s, %v", reply, err)
	}
	l.Forget(Survivors(nil, &cluster.View{Deleted: map[string]cluster.Tombstone{"shard-7": {}}}))
	if _, known := l.OfRaftGroup(shard); known || len(l.LedShards()) > 0 {
		t.Error("a deleted shard still has a leader")
	}
}

// Led returns the partitions that this node leads.
func (l *Leaders) Led() map[PartitionID]Leader {
	l.mu.Lock()
	topics := slices.Collect(maps.Keys(l.topics))
	l.mu.Unlock()
	all := make(map[PartitionID]Leader)
	for _, id := range topics {
		for index, leader := range l.LedOf(id) {
			all[PartitionID{id, index}] = leader
		}
	}
	return all
}
