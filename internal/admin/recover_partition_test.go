package admin

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/broker"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/internal/replica/nodehealth"
	"github.com/raftsman/raftsman/internal/testkit/fixture"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// TestRecoverable: what an operator says against what the survivor's node sees.
// "" as why is a decision that is taken.
func TestRecoverable(t *testing.T) {
	up, gone := Member{Answers: true, Registered: true}, Member{}
	at := func(node int32, m Member) Member {
		m.Node, m.Replica = node, uint64(70+node)
		return m
	}
	lost := []Member{at(1, up), at(2, gone), at(3, gone)}
	all := []Member{at(2, gone), at(3, gone), at(4, gone)}
	empty := func(s *SurvivorState, r *RecoverRequest) { s.Replica, r.Replica, r.Empty = 0, 0, true }
	for _, c := range []struct {
		name    string
		members []Member
		named   []int32
		change  func(*SurvivorState, *RecoverRequest)
		why     string
	}{
		{"two of three destroyed", lost, []int32{2, 3}, nil, ""},
		{"three of five destroyed", append([]Member{at(4, gone), at(5, up)}, lost...), []int32{2, 3, 4}, nil, ""},
		{"not confirmed", lost, []int32{2, 3}, func(_ *SurvivorState, r *RecoverRequest) { r.DataMayBeLost = false }, "not confirmed"},
		{"nobody named", lost, nil, nil, "was not named as destroyed"},
		{"one named", lost, []int32{2}, nil, "node 3 (replica 73) can't be reached and was not named"},
		{"one is up", []Member{at(1, up), at(2, gone), at(3, up)}, []int32{2}, nil, "they elect a leader by themselves"},
		{"one is up and named", []Member{at(1, up), at(2, gone), at(3, up)}, []int32{2, 3}, nil, "node 3 was named as destroyed, but responds"},
		{"one has its lease still", []Member{at(1, up), at(2, gone), at(3, Member{Registered: true})}, []int32{2, 3}, nil, "node 3 was named as destroyed, but responds or is registered"},
		{"the own node named", lost, []int32{1, 2, 3}, nil, "the node that received this request"},
		{"a stranger named", lost, []int32{2, 3, 9}, nil, "node 9 was named as destroyed, and holds no replica"},
		{"a minority destroyed", []Member{at(1, up), at(2, up), at(3, gone)}, []int32{3}, nil, "a majority"},
		{"it has a leader", lost, []int32{2, 3}, func(s *SurvivorState, _ *RecoverRequest) { s.Leader = 1 }, "node 1 leads"},
		{"another replica meant", lost, []int32{2, 3}, func(_ *SurvivorState, r *RecoverRequest) { r.Replica = 72 }, "has replica 71, not 72"},
		{"an old look", lost, []int32{2, 3}, func(s *SurvivorState, _ *RecoverRequest) { s.Revision++ }, "changed in the meantime"},
		{"a learner only", lost[1:], []int32{2, 3}, nil, "not a voter of the group"},
		{"nothing open", lost, []int32{2, 3}, func(s *SurvivorState, _ *RecoverRequest) { s.Replica = 0 }, "no open replica"},
		{"all destroyed", all, []int32{2, 3, 4}, empty, ""},
		{"all destroyed, no word of that", all, []int32{2, 3, 4}, func(s *SurvivorState, r *RecoverRequest) { s.Replica, r.Replica = 0, 0 }, "no open replica"},
		{"all destroyed, one not named", all, []int32{2, 3}, empty, "node 4 (replica 74) can't be reached and was not named"},
		{"all destroyed, nobody named", all, nil, empty, "was not named as destroyed"},
		{"all named, one is here", lost, []int32{2, 3}, func(_ *SurvivorState, r *RecoverRequest) { r.Empty = true }, "replica 71 of t/0, which survives"},
		{"all named, one answers", []Member{at(2, gone), at(3, gone), at(4, up)}, []int32{2, 3, 4}, empty, "node 4 was named as destroyed, but responds"},
		{"all named but one that answers", []Member{at(2, gone), at(3, gone), at(4, up)}, []int32{2, 3}, empty, "1 of 3 replicas are on nodes that respond"},
		{"all named, one has its lease still", []Member{at(2, gone), at(3, Member{Registered: true})}, []int32{2, 3}, empty, "registered in etcd"},
	} {
		s := SurvivorState{Topic: "t", Node: 1, Replica: 71, Revision: 5, Members: c.members}
		req := RecoverRequest{Topic: "t", Replica: 71, Revision: 5, Destroyed: c.named, DataMayBeLost: true}
		if c.change != nil {
			c.change(&s, &req)
		}
		err := recoverable(s, req)
		if c.why == "" && err != nil || c.why != "" && (err == nil || !strings.Contains(err.Error(), c.why)) {
			t.Errorf("%s: %v, want %q", c.name, err, c.why)
		}
	}
}

// TestReturnedNodeIsNotGivenUp: a node that was named as destroyed registers just before the
// decision is written. What it has is not given up; nor does it keep others from that.
func TestReturnedNodeIsNotGivenUp(t *testing.T) {
	store, put := fixture.OwnStore(t)
	if _, err := store.EnsureMeta(t.Context()); err != nil {
		t.Fatal(err)
	}
	register := func(id int32) {
		put(store.Keys().Node(id), cluster.Node{Node: id, Incarnation: "i", State: cluster.StateReady})
	}
	const returns, lost = 2, 3
	register(1)
	put(store.Keys().Topic("t"), cluster.Topic{ID: "T", Partitions: 4, ReplicationFactor: 1})
	for _, id := range []int32{returns, lost} {
		put(store.Keys().Assignment(cluster.TopicPartition{Topic: "t", Partition: id}), cluster.Assignment{TopicID: "T", Placement: cluster.Placement{Epoch: 1, Generation: 1, Replicas: []cluster.Replica{{Node: id, ID: uint64(id), Incarnation: "i"}}}})
	}
	testwait.True(t, "the assignments", func() bool { return store.Connected() && store.View().Assignments.Len() == 2 })
	directory, none := peers.NewDirectory(peers.Options{Self: 1}), new(replica.Manager)
	n := New(Options{
		Self: 1, Store: store, Peers: directory, Replicas: none, Logger: slog.New(slog.DiscardHandler),
		Broker: broker.New(broker.Options{
			Self: 1, Store: store, Peers: directory, Leaders: peers.NewLeaders(1, nil, nil, nil, nil), Changes: new(peers.Notifier), Replicas: none, Monitor: new(nodehealth.Monitor),
		}),
		Now: func() time.Time { register(returns); return time.Unix(1000, 0) },
	})
	n.Peers.Update(store.View())
	for _, id := range []int32{returns, lost} {
		s, err := n.survivor("t", id)
		if err != nil {
			t.Fatal(err)
		}
		_, err = n.recoverPartition(t.Context(), RecoverRequest{Topic: "t", Partition: id, Empty: true, Revision: s.Revision, Destroyed: []int32{id}, DataMayBeLost: true})
		if refused := err != nil && strings.Contains(err.Error(), cluster.ErrConflict.Error()); refused != (id == returns) || err != nil && !refused {
			t.Errorf("the replica on node %d: %v", id, err)
		}
	}
}
