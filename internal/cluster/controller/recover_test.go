package controller

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
)

// TestRecover: the survivor gets a new id and stays first, new replicas go to
// ready nodes in other racks, every former id is named, and nobody bootstraps.
func TestRecover(t *testing.T) {
	tp := cluster.TopicPartition{Topic: "t"}
	node := func(id int32, rack, state string) cluster.Node {
		return cluster.Node{Node: id, Incarnation: "new", Rack: rack, State: state}
	}
	a := cluster.Assignment{TopicID: "T", Placement: cluster.Placement{Epoch: 2, Generation: 4, ModRevision: 9, Replicas: []cluster.Replica{
		{Node: 1, ID: 71, Incarnation: "new"}, {Node: 2, ID: 72, Incarnation: "old"}, {Node: 3, ID: 73, Incarnation: "old"}}}}
	view := &cluster.View{
		Meta: &cluster.Meta{Epoch: 3},
		Nodes: map[int32]cluster.Node{
			1: node(1, "a", cluster.StateReady), 4: node(4, "a", cluster.StateReady), 5: node(5, "b", cluster.StateReady),
			6: node(6, "c", cluster.StateDraining), 7: node(7, "c", cluster.StateReady),
		},
		Wishes:      map[int32]cluster.NodeWish{7: {State: cluster.WishDrained}},
		Topics:      cluster.TopicMapOf(map[string]cluster.Topic{"t": {ID: "T", Partitions: 1, ReplicationFactor: 3}}),
		Assignments: cluster.AssignmentMapOf(map[cluster.TopicPartition]cluster.Assignment{tp: a}),
		ReplicaIDs:  cluster.Counter{Next: 100, ModRevision: 8},
	}
	c, err := Recover(view, view.RaftGroupOf(tp), cluster.Recovery{From: 71, GivenUp: []uint64{73, 75}, Term: 1000}, cluster.Node{})
	if err != nil {
		t.Fatal(err)
	}
	const want = "replace t/0 3.5 1:100 5:101 4:102 initial 1:71 2:72 3:73: recovered from replica 71, a majority was lost"
	if c.String() != want || c.Revision != 9 || c.CounterRevision != 8 || c.NewIDs != 3 {
		t.Errorf("%s\nwant %s; revisions %d %d, %d ids", c, want, c.Revision, c.CounterRevision, c.NewIDs)
	}
	note := c.RaftGroup.Recovered
	if note.Into != 100 || !slices.Equal(note.GivenUp, []uint64{71, 72, 73, 75}) {
		t.Errorf("note %+v", note)
	}
	empty, err := Recover(view, view.RaftGroupOf(tp), cluster.Recovery{Term: 1000}, cluster.Node{})
	const anew = "replace t/0 3.5 4:101 5:102 1:103: re-created without its records, all replicas were lost"
	if err != nil || empty.String() != anew {
		t.Errorf("%s, %v\nwant %s", empty, err, anew)
	}
	if note := empty.RaftGroup.Recovered; note.Into != 100 || !slices.Equal(note.GivenUp, []uint64{71, 72, 73}) {
		t.Errorf("note %+v", note)
	}
	if _, err := Recover(view, view.RaftGroupOf(tp), cluster.Recovery{From: 80}, cluster.Node{}); err == nil {
		t.Error("a replica that the partition does not have was taken")
	}

	// A second loss: the former ones of the first stay given up. A plan of the
	// winner keeps the note.
	view.Assignments.Set(tp, asAssignment(c).Assignment)
	again, err := Recover(view, view.RaftGroupOf(tp), cluster.Recovery{From: 101}, cluster.Node{})
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range []uint64{71, 72, 73, 75, 100, 101, 102} {
		if !again.RaftGroup.IsGivenUp(id) {
			t.Errorf("replica %d is not given up", id)
		}
	}
	node4 := view.Nodes[4]
	node4.Incarnation = "wiped"
	view.Nodes[4] = node4
	changes := Plan(view, Facts{})
	if len(changes) != 1 || changes[0].Kind != cluster.Replace || changes[0].RaftGroup.Recovered == nil {
		t.Errorf("after another wiped disk: %v", changes)
	}
}

func TestRecoverAvoidsFullNodes(t *testing.T) {
	on := func(id string, replicas ...cluster.Replica) cluster.Assignment {
		return cluster.Assignment{TopicID: id, Placement: cluster.Placement{Epoch: 1, Generation: 1, Replicas: replicas}}
	}
	tp := cluster.TopicPartition{Topic: "t"}
	view := &cluster.View{
		Meta: &cluster.Meta{Epoch: 1},
		Nodes: map[int32]cluster.Node{
			1: {Node: 1, Rack: "a", State: cluster.StateReady},
			3: {Node: 3, Rack: "b", State: cluster.StateReady, MaxReplicas: 1},
			4: {Node: 4, Rack: "a", State: cluster.StateReady},
		},
		Topics: cluster.TopicMapOf(map[string]cluster.Topic{"t": {ID: "T", Partitions: 1, ReplicationFactor: 2}, "u": {ID: "U", Partitions: 2, ReplicationFactor: 1}}),
	}
	assignments := map[cluster.TopicPartition]cluster.Assignment{
		tp:           on("T", cluster.Replica{Node: 1, ID: 1}, cluster.Replica{Node: 2, ID: 2}),
		{Topic: "u"}: on("U", cluster.Replica{Node: 3, ID: 3}),
	}
	expect := func(want int32, why string) {
		t.Helper()
		view.Assignments = cluster.AssignmentMapOf(assignments)
		c, err := Recover(view, view.RaftGroupOf(tp), cluster.Recovery{From: 1}, cluster.Node{})
		if err != nil || len(c.RaftGroup.Replicas) != 2 || c.RaftGroup.Replicas[1].Node != want {
			t.Errorf("%s, %v; want the new replica on node %d, because %s", c, err, want, why)
		}
	}
	expect(4, "node 3 is at its limit")
	view.Nodes[4] = cluster.Node{Node: 4, Rack: "a", State: cluster.StateDraining}
	view.Wishes = map[int32]cluster.NodeWish{4: {State: cluster.WishDrained}}
	expect(3, "node 4 is drained")
	assignments[cluster.TopicPartition{Topic: "u", Partition: 1}] = on("U", cluster.Replica{Node: 3, ID: 4})
	expect(4, "node 3 could not open it")
	view.Wishes[4] = cluster.NodeWish{State: cluster.WishDecommissioned}
	expect(3, "node 4 leaves the cluster")
	view.Wishes[4] = cluster.NodeWish{State: cluster.WishDrained}
	delete(view.Nodes, 3)
	expect(4, "the partition would otherwise lack a replica")

	view.Nodes[3] = cluster.Node{Node: 3, State: cluster.StateDraining, MaxReplicas: 1}
	view.Wishes[3] = view.Wishes[4]
	delete(view.Nodes, 4)
	if c, err := Recover(view, view.RaftGroupOf(tp), cluster.Recovery{From: 1}, cluster.Node{}); err != nil || len(c.RaftGroup.Replicas) != 1 {
		t.Errorf("%s, %v; want no replica on a drained node that could not open it", c, err)
	}
}

func TestRecoverPlacesOrRefuses(t *testing.T) {
	f := func(script string, from uint64, survivor int32, want string) {
		t.Helper()
		s := newScene(t, `nodes aaaa; solo t 178 was=278 recovered={};`+script)
		s.reports["t/0"].Recovered.GivenUp = []uint64{5}
		c, err := Recover(&s.View, cluster.SoloID(cluster.TopicPartition{Topic: "t"}, "t"), cluster.Recovery{From: from}, s.Nodes[survivor])
		got := fmt.Sprint(err)
		if g := c.RaftGroup; err == nil {
			got = fmt.Sprint(cluster.NodesOf(g.Replicas), " voters ", cluster.NodesOf(g.Former), " from ", g.Recovered.From)
		}
		if !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	f("", 11, 0, "[1 2 3] voters [1] from 11")
	f("", 12, 2, "[2 3 4] voters [2] from 12")
	f("", 0, 0, "[2 3 4] voters [] from 11")
	f("nodes abbc", 11, 0, "[1 2 4]")
	f("", 5, 2, "does not belong")
	f("erase t/0", 11, 0, "no assignment")
	f("broken assignments/t/0", 11, 0, "invalid")
	f("delete t", 11, 0, "being deleted")
	f("decommissioned 1234", 0, 0, "no node")
}
