package controller

import (
	"log/slog"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
)

// TestNothingIsBegunAnew: a partition whose assignment is gone is not placed
// again, whichever it is, with the mark or without; new partitions are.
func TestNothingIsBegunAnew(t *testing.T) {
	for _, gone := range []int32{0, 1, 2} {
		for _, marked := range []bool{true, false} {
			if !marked && gone == 2 {
				continue // without the mark nobody knows that there was a last one
			}
			m := newModel()
			for _, line := range []string{"node 1", "node 2", "node 3", "topic t id=T partitions=3 rf=2", "run"} {
				m.do(t, line)
			}
			if !marked {
				topic := m.Topics.Get("t")
				topic.Placed = 0
				m.Topics.Set("t", topic)
			}
			lost := cluster.TopicPartition{Topic: "t", Partition: gone}
			m.Assignments.Delete(lost)
			topic := m.Topics.Get("t")
			topic.Partitions = 5
			m.Topics.Set("t", topic)
			blocked := settle(t, m)
			if _, placed := m.Assignments.Lookup(lost); placed || len(blocked) != 1 || blocked[0].TP != lost {
				t.Errorf("partition %d, marked %v: placed %v, blocked %v", gone, marked, placed, blocked)
			}
			if m.Assignments.Len() != 4 {
				t.Errorf("partition %d, marked %v: %d assignments, not 4: the new ones are placed", gone, marked, m.Assignments.Len())
			}
		}
	}
}

// TestUnreadableCounter: without the numbers of replicas nothing is placed, and
// no transaction is tried in vain.
func TestUnreadableCounter(t *testing.T) {
	m := newModel()
	for _, line := range []string{"node 1", "topic t id=T partitions=3 rf=1", "broken replica-ids"} {
		m.do(t, line)
	}
	if got := m.do(t, "plan"); got != "blocked t: the key replica-ids is invalid and must be fixed: nonsense\n" {
		t.Error(got)
	}
}

// TestFormerNumbersStayTaken: a replica that was replaced may still be on a disk. Its
// number is not given to another, though the counter in etcd was set back.
func TestFormerNumbersStayTaken(t *testing.T) {
	m := newModel()
	for _, line := range []string{"node 1", "node 2", "topic t id=T partitions=1 rf=1", "run"} {
		m.do(t, line)
	}
	first := cluster.TopicPartition{Topic: "t", Partition: 0}
	a := m.Assignments.Get(first)
	a.Former = []cluster.Replica{{Node: 2, ID: 90, Incarnation: a.Replicas[0].Incarnation}}
	m.Assignments.Set(first, a)
	m.ReplicaIDs.Next = 1
	topic := m.Topics.Get("t")
	topic.Partitions = 3
	m.Topics.Set("t", topic)
	settle(t, m)
	if m.Assignments.Len() != 3 {
		t.Fatalf("%d assignments", m.Assignments.Len())
	}
	for tp, a := range m.Assignments.All() {
		if id := a.Replicas[0].ID; tp != first && id <= 90 {
			t.Errorf("%s has replica %d: it may be that of another partition", tp, id)
		}
	}
}

// TestAwayTwice: a node that was back is not replaced for having been away before.
func TestAwayTwice(t *testing.T) {
	w := term{logger: slog.New(slog.DiscardHandler), away: map[int32]time.Time{}}
	gone := cluster.View{Assignments: cluster.AssignmentMapOf(map[cluster.TopicPartition]cluster.Assignment{{Topic: "t"}: {Placement: cluster.Placement{Replicas: []cluster.Replica{{Node: 1}}}}})}
	back := gone
	back.Nodes = map[int32]cluster.Node{1: {}}
	for i, v := range []*cluster.View{&gone, &back, &gone, &gone} {
		w.watchAway(v, now.Add(time.Duration(i)*time.Minute))
	}
	if since := w.away[1].Sub(now); since != 2*time.Minute {
		t.Errorf("away since minute %v, not 2", since.Minutes())
	}
}
