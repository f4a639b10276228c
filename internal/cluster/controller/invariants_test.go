package controller

import (
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
)

func TestCheckPlanFindsViolations(t *testing.T) {
	m := newModel()
	for _, line := range []string{"node 1", "node 2", "node 3", "topic t id=a partitions=2 rf=3", "run", "node 3 inc=wiped", "topic u id=b"} {
		m.do(t, line)
	}
	plan := Plan(&m.View, m.facts)
	if err := checkPlan(&m.View, plan); err != nil || len(plan) != 3 {
		t.Fatalf("want two replacements and a new partition: %v, %v", plan, err)
	}
	tp := cluster.TopicPartition{Topic: "t"}
	old := m.Assignments.Get(tp)
	f := func(want string, spoil func(c []Change)) {
		t.Helper()
		changes := Plan(&m.View, m.facts)
		spoil(changes)
		if err := checkPlan(&m.View, changes); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	f("twice", func(c []Change) { c[1] = c[0] })
	f("based on revision", func(c []Change) { c[0].Revision++ })
	f("based on revision", func(c []Change) { c[2].TP = tp })
	f("does not rise", func(c []Change) { c[0].RaftGroup.Generation-- })
	f("initial replicas", func(c []Change) { c[0].RaftGroup.Initial = nil })
	f("no replicas", func(c []Change) { c[0].RaftGroup.Replicas = nil })
	f("two replicas", func(c []Change) { c[0].RaftGroup.Replicas[1] = c[0].RaftGroup.Replicas[0] })
	f("reused", func(c []Change) { c[2].Assignment.Replicas[0].ID = 1 })
	f("reused", func(c []Change) { c[2].Assignment.Replicas[0].ID-- })
	f("not reserved", func(c []Change) { c[0].NewIDs = 0 })
	f("no tombstone", func(c []Change) { c[0].Kind = cluster.RemoveShard })
	f("no tombstone", func(c []Change) { c[0] = Change{Kind: cluster.Remove, TP: tp, Revision: old.ModRevision} })
	f("another topic", func(c []Change) { c[0] = Change{Kind: cluster.Follow, TP: tp, Revision: old.ModRevision} })
}
