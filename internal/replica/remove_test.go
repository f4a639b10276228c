package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/replication"
)

// TestReplacedOf: which open replicas count as replaced, by a view.
func TestReplacedOf(t *testing.T) {
	tp := cluster.TopicPartition{Topic: "t"}
	assigned := func(id string, replicas ...uint64) cluster.AssignmentMap {
		a := cluster.Assignment{TopicID: id, Placement: cluster.Placement{Epoch: 1, Generation: 2}}
		for i, r := range replicas {
			a.Replicas = append(a.Replicas, cluster.Replica{Node: int32(i + 1), ID: r})
		}
		return cluster.AssignmentMapOf(map[cluster.TopicPartition]cluster.Assignment{tp: a})
	}
	open := []*Replica{{RaftGroup: solo("x", 0), ID: 7}}
	for _, c := range []struct {
		name string
		view cluster.View
		want int
	}{
		{"the assignment names it", cluster.View{Assignments: assigned("x", 7, 8)}, 0},
		{"the assignment names others", cluster.View{Assignments: assigned("x", 8, 9)}, 1},
		{"no assignment", cluster.View{}, 0},
		{"another topic of that name", cluster.View{Assignments: assigned("y", 8, 9)}, 0},
		{"changes are frozen", cluster.View{Assignments: assigned("x", 8, 9), Frozen: "restored"}, 0},
		{"the key is invalid", cluster.View{Assignments: assigned("x", 8, 9), Broken: map[string]string{"assignments/t/0": "?"}}, 0},
	} {
		if got := len(replacedOf(&c.view, open)); got != c.want {
			t.Errorf("%s: %d replaced, want %d", c.name, got, c.want)
		}
	}
}

// TestGone: which answer of a leader frees a replica.
func TestGone(t *testing.T) {
	r := replaced{&Replica{ID: 7}, cluster.Placement{Epoch: 2, Generation: 5}}
	for _, c := range []struct {
		epoch, generation int64
		members           []uint64
		want              bool
	}{
		{2, 5, []uint64{8, 9}, true},
		{2, 6, []uint64{8, 9}, true},
		{3, 1, []uint64{8, 9}, true},
		{2, 5, []uint64{7, 8, 9}, false},
		{2, 4, []uint64{8, 9}, false}, // it may add it yet
		{1, 9, []uint64{8, 9}, false},
	} {
		got := confirmsRemoval(replication.Confirmation{Epoch: c.epoch, Generation: c.generation, Members: c.members}, r)
		if got != c.want {
			t.Errorf("%s: got %v, want %v", fmt.Sprint(c.epoch, c.generation, c.members), got, c.want)
		}
	}
}

// TestMemberAgainIsNotFreed: what the leader says once the replica is closed counts.
func TestMemberAgainIsNotFreed(t *testing.T) {
	l, mem, p := newLeader(t)
	group := p.Group()
	group.SetTarget(replication.Target{Epoch: 1, Generation: 2, Replicas: []uint64{71, 72}})
	testwait.True(t, "replica 72 to be a member", func() bool { _, learners := group.Members(); return len(learners) == 1 })
	again := replicaFile{Topic: "t", TopicID: "T", Replica: 72}
	if err := errors.Join(l.r.writeReplicaFile(again), l.r.openUnassigned(viewOf(before), loneGroup, 72)); err != nil {
		t.Fatal(err)
	}
	f := &Remover{RemoverOptions: RemoverOptions{Host: l.host, Replicas: l.r, Logger: slog.New(slog.DiscardHandler)}}
	done, err := f.remove(t.Context(), replaced{&Replica{RaftGroup: loneGroup, ID: 72}, before.Placement}, 1, 71)
	names, lerr := mem.List("/data/partitions")
	if done || err != nil || lerr != nil || strings.Join(names, " ") != "71 72" {
		t.Errorf("freed %t, %v; partitions %v, %v", done, err, names, lerr)
	}
	if _, open := l.r.byReplica(lonePartition, 72); open {
		t.Error("its leader was asked while it could still vote and acknowledge records")
	}
}
