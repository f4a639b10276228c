package controller_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/controller"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
)

// TestPausedControllerInASplit pauses the controller between planning and writing, at each step of
// a split. etcd refuses its plan, and its successor goes on.
func TestPausedControllerInASplit(t *testing.T) {
	t.Parallel()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c := testetcd.Start(t).Client(t)
	n := start(t, c)
	session, leadership := n.win(t, c)
	for id := range int32(3) {
		register(t, c, n, id+1, fmt.Sprintf("i%d", id+1))
	}
	must(n.store.CreateTopic(t.Context(), "t", 6, 3, nil))
	view := n.sees(t, "the topic", func(v *cluster.View) bool { return v.Winner != nil && v.Topics.Len() == 1 && len(v.Nodes) == 3 })
	hot := cluster.TopicPartition{Topic: "t"}
	plan := func() []controller.Change {
		reported := *view
		reported.Status = map[int32]cluster.NodeStatus{}
		for id := range view.Nodes {
			reported.Status[id] = cluster.NodeStatus{Node: id, Shards: map[int32]cluster.ShardStatus{}}
		}
		for shard, a := range view.Shards {
			status := cluster.ShardStatus{Term: 2, Partitions: 2}
			if member := view.Assignments.Get(hot); member.Shard == shard {
				status.Hot = []uint32{member.Slot}
			}
			s := reported.Status[a.Replicas[0].Node]
			s.Shards[shard], s.Assignments = status, view.Revision
			reported.Status[a.Replicas[0].Node] = s
		}
		return controller.Plan(&reported, controller.Facts{Options: controller.Options{ShardsPerNode: 1}, Now: time.Now(), Unsettled: true})
	}
	for _, step := range []string{"placement", "new shard", "new assignment", "end of the split"} {
		stale, token := plan(), leadership.Token
		must(nil, session.Close(t.Context()))
		session, leadership = n.win(t, c)
		if _, err := n.store.Fenced(token).Apply(t.Context(), stale); !errors.Is(err, cluster.ErrFenced) {
			t.Fatalf("%s by the paused controller: %v; the plan is %v", step, err, stale)
		}
		if step == "new shard" {
			outdated := slices.Clone(stale)
			outdated[0].Sources = slices.Clone(outdated[0].Sources)
			outdated[0].Sources[0].ModRevision--
			if _, err := n.store.Fenced(leadership.Token).Apply(t.Context(), outdated); err == nil {
				t.Fatal("a split was written although its source had changed")
			}
		}
		rev, err := n.store.Fenced(leadership.Token).Apply(t.Context(), plan())
		must(rev, err)
		view = n.sees(t, step, func(v *cluster.View) bool { return v.Revision >= rev })
	}
	if into := view.Assignments.Get(hot).Shard; len(view.Shards) != 4 || view.Shards[into].Split != nil || len(view.PartitionsOf(cluster.ShardID(into))) != 1 {
		t.Errorf("t/0 is in shard %d of %+v", into, view.Shards)
	}
}
