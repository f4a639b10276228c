package replication

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// openAll opens the group on all of n nodes.
func (h *hosts) openAll(n int32) {
	h.t.Helper()
	var initial []int32
	for id := int32(1); id <= n; id++ {
		initial = append(initial, id)
	}
	for _, id := range initial {
		h.open(id, initial...)
	}
}

// TestFirstLeaderIsThePreferred: a new group elects the first of its replicas,
// whichever is opened first.
func TestFirstLeaderIsThePreferred(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 3)
	for _, host := range h.up { // an election waits only for nodes that are connected
		testwait.True(t, "all connections", func() bool { return len(host.Net().Links()) == 2 })
	}
	for _, id := range []int32{3, 1, 2} {
		h.open(id, 2, 1, 3)
	}
	if got := h.leader(); got != 2 {
		t.Errorf("node %d leads, want 2", got)
	}
}

// TestAllStopAndStart: a leader is elected although raft's timers run for an
// hour, and it is one that has all that was committed.
func TestAllStopAndStart(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 3)
	h.openAll(3)
	h.propose(numbers(0, 20)...)
	behind := h.leader()%3 + 1
	h.stop(behind)
	h.propose(numbers(20, 40)...)
	for id := range h.up {
		h.stop(id)
	}
	for id := int32(1); id <= 3; id++ {
		h.start(id)
	}
	began := time.Now()
	h.openAll(3)
	if got := h.leader(); got == behind {
		t.Errorf("node %d leads, which lacked committed entries", got)
	}
	t.Logf("led again after %v", time.Since(began).Round(time.Millisecond))
	h.wantAll(numbers(0, 40)) // the followers too, though nothing new is proposed
}

// TestSingleReplica leads by itself, and again after a restart.
func TestSingleReplica(t *testing.T) {
	h := startHosts(t, StoreWAL, 1)
	h.openAll(1)
	h.propose(numbers(0, 3)...)
	h.stop(1)
	h.start(1)
	h.openAll(1)
	h.propose(numbers(3, 6)...)
	h.wantAll(numbers(0, 6))
}

// TestLeaderWithoutMajority steps down, and the group goes on once there is one.
func TestLeaderWithoutMajority(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 3)
	h.openAll(3)
	h.propose(numbers(0, 5)...)
	leader := h.leader()
	var others []int32
	for id := int32(1); id <= 3; id++ {
		if id != leader {
			others = append(others, id)
			h.stop(id)
		}
	}
	future := h.group[leader].Propose([]byte("never committed by this one alone"), nil)
	if err := future.Error(); !errors.Is(err, raft.ErrLeadershipLost) && !errors.Is(err, raft.ErrNotLeader) {
		t.Errorf("proposal without a majority: %v", err)
	}
	eventually(t, "step-down", func() bool { return !h.group[leader].Status().Leading })
	h.start(others[0])
	h.open(others[0], 1, 2, 3)
	eventually(t, "commit", func() bool {
		return h.group[h.leader()].Propose([]byte("again"), nil).Error() == nil
	})
}

// TestNoElectionWithoutMajority: a replica that can't be elected does not stand,
// and so does not raise its term for ever.
func TestNoElectionWithoutMajority(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 2)
	h.openAll(2)
	h.propose("1")
	leader := h.leader()
	left := 3 - leader
	eventually(t, "follower", func() bool { return h.group[left].Status().Leader != 0 })
	term := h.group[left].Status().Term
	h.stop(leader)
	f, replica := h.up[left].failover, uint64(left)*10
	var last time.Time
	reports := 0
	eventually(t, "five reports", func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		if r := f.reports[replica][replica]; r.at != last {
			last = r.at
			reports++
		}
		return reports > 5
	})
	if now := h.group[left].Status().Term; now != term {
		t.Errorf("term went from %d to %d", term, now)
	}
	h.start(leader)
	h.open(leader, 1, 2)
	h.propose("2")
	h.wantAll([]string{"1", "2"})
}

// TestTransfer hands a leadership over and back, and nothing is proposed meanwhile; to a
// replica that can't be reached it fails soon, and the group takes entries again.
func TestTransfer(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 0)
	h.fs = func(int32) FS { return vfs.NewMem() } // a transfer gives up if a vote's fsync stalls
	for id := int32(1); id <= 3; id++ {
		h.start(id)
	}
	h.openAll(3)
	h.propose("1")
	h.wantAll([]string{"1"}) // a majority may do without the one that takes over
	for _, g := range h.group {
		eventually(t, "connections to a majority", func() bool { return !g.unfit() })
	}
	from := h.leader()
	to, third := from%3+1, (from+1)%3+1
	g, held, released := h.group[from], false, false
	g.cfg.Hold = func(context.Context) func() {
		held = g.raft.State() == raft.Leader
		return func() { released = g.raft.State() != raft.Leader }
	}
	if err := g.Transfer(uint64(to) * 10); err != nil {
		t.Fatalf("transfer: %v", err)
	}
	if !held || !released {
		t.Errorf("proposals were held back before the transfer: %t, and until it was over: %t", held, released)
	}
	eventually(t, "other leader", func() bool { return h.group[to].Status().Leading })
	h.propose("2")
	term := h.group[to].Status().Term
	if err := h.group[to].VerifyTerm(term); err != nil {
		t.Errorf("the leader of term %d is not confirmed: %v", term, err)
	}
	for _, other := range []uint64{term - 1, term + 1} {
		if err := h.group[to].VerifyTerm(other); err == nil {
			t.Errorf("the leader of term %d is confirmed for term %d", term, other)
		}
	}
	if err := h.group[third].VerifyTerm(term); err == nil {
		t.Errorf("a follower is confirmed in term %d", term)
	}
	h.stop(third)
	began := time.Now()
	err := h.group[to].Transfer(uint64(third) * 10)
	t.Logf("transfer to a replica that is away: %v after %v", err, time.Since(began).Round(time.Millisecond))
	h.propose("3")
	h.wantAll([]string{"1", "2", "3"})
}

// TestDeafNode: a node that others reach and that reaches nobody can't be elected. Once
// that was tried it is left alone for a while, and a leader that goes hands over to
// another.
func TestDeafNode(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 0)
	h.net = newFaultNet(false)
	for id := int32(1); id <= 3; id++ {
		h.start(id)
	}
	h.openAll(3)
	h.propose("1")
	h.wantAll([]string{"1"})
	const leader, deaf, other = 1, 2, 3
	g := h.group[leader]
	leads := func() bool {
		if now := h.leader(); now != leader {
			_ = h.group[now].Transfer(leader * 10)
		}
		return g.Status().Leading
	}
	eventually(t, "the first leader", leads)
	for _, id := range []int32{leader, other} {
		eventually(t, "link to the node that turns deaf", func() bool { return h.up[id].net.Alive(deaf) })
		h.net.refuse(deaf, id, true)
		h.net.drop(deaf, id)
	}
	var err error
	eventually(t, "attempt at a transfer", func() bool { // the leader may not have heard from the replica yet
		err = g.Transfer(deaf * 10)
		return !errors.Is(err, ErrNotCaughtUp)
	})
	if !errors.Is(err, ErrNotElected) {
		t.Fatalf("transfer to a deaf node: %v", err)
	}
	eventually(t, "the leader again", leads)
	term := g.Status().Term
	if err := g.Transfer(deaf * 10); !errors.Is(err, ErrNotElected) || !g.Status().Leading || g.Status().Term != term {
		t.Fatalf("transfer to a deaf node again: %v, %+v after term %d", err, g.Status(), term)
	}
	h.up[leader].defeats.of[deaf] = defeat{again: time.Now().Add(time.Hour)}
	for _, g := range h.group {
		g.SetTarget(Target{Epoch: 1, Generation: 1, Replicas: []uint64{deaf * 10, other * 10}})
	}
	eventually(t, "the group without its leader", func() bool {
		voters, _ := h.group[other].Members()
		return h.group[other].Status().Leading && len(voters) == 2
	})
}

func TestDefeats(t *testing.T) {
	var d defeats
	now := time.Unix(1000, 0)
	want := func(what string, lately, early bool) {
		t.Helper()
		if l, e := d.judge(1, now); l != lately || e != early {
			t.Errorf("%s: lately %t, early %t", what, l, e)
		}
	}
	want("never tried", false, false)
	for range 10 {
		d.note(1, false, now)
		d.note(1, false, now) // at the same time
		want("just now", true, true)
		now = now.Add(d.of[1].pause)
		want("after the pause", true, false)
	}
	if p := d.of[1].pause; p != maxDefeatPause {
		t.Errorf("the pause is %v in the end", p)
	}
	now = now.Add(defeatMemory + 1)
	want("long ago", false, false)
	d.note(1, false, now)
	if p := d.of[1].pause; p != minDefeatPause {
		t.Errorf("the pause is %v after a long time", p)
	}
	d.note(1, true, now)
	want("elected", false, false)
}

// TestManyRestarts stops and starts nodes at random moments of elections, one
// at a time: there is a leader again each time, with all that was committed.
func TestManyRestarts(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 3)
	h.openAll(3)
	var want []string
	for i := range 12 {
		id := int32(i%3 + 1)
		h.stop(id)
		if i%2 == 0 {
			value := fmt.Sprint("while away ", i)
			h.propose(value)
			want = append(want, value)
		}
		h.start(id)
		h.open(id, 1, 2, 3)
		value := fmt.Sprint("after ", i)
		h.propose(value)
		want = append(want, value)
	}
	h.wantAll(want)
}

// TestFullLogElectsNobody: a leader whose log has no room for an entry steps down, and
// does not use up the room for votes and terms by being elected again and again. It
// leads once there is space.
func TestFullLogElectsNobody(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 0)
	mem := vfs.NewMem()
	h.fs = func(int32) FS { return mem }
	if err := mem.MkdirAll(h.dir); err != nil {
		t.Fatal(err)
	}
	h.start(1)
	h.open(1, 1)
	h.propose("a")
	g, host := h.group[1], h.up[1]
	mem.SetCapacity(mem.Used())
	index := uint64(1)
	for size := 1 << 20; size > 0; size /= 16 {
		for host.wal.Group(99).StoreLog(&raft.Log{Index: index, Term: 1, Data: make([]byte, size)}) == nil {
			index++
		}
	}
	if err := g.Propose([]byte("b"), nil).Error(); err == nil {
		t.Fatal("the log is not full")
	}
	term, scans := g.raft.CurrentTerm(), host.failover.scans.Load()
	eventually(t, "scan", func() bool { return host.failover.scans.Load() >= scans+8 })
	if now := g.raft.CurrentTerm(); now != term {
		t.Errorf("term %d has become %d", term, now)
	}
	if wait := g.raft.ReloadableConfig().HeartbeatTimeout; wait != never {
		t.Errorf("raft stands by itself after %v", wait)
	}
	mem.SetCapacity(0)
	h.leader()
}
