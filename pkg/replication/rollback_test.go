package replication

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// rollBack shows a node a later state of its disk than it has, and reopens its replica.
func (h *hosts) rollBack(id int32) {
	h.t.Helper()
	host := h.up[id]
	if err := host.DetectRollbacks(); err != nil {
		h.t.Fatal(err)
	}
	claim, _ := host.DiskClaim()
	for _, want := range []error{nil, ErrRolledBack} {
		if host.CheckDisk("test", []DiskClaim{claim}); !errors.Is(h.group[id].Halted(), want) {
			h.t.Fatalf("the replica has halted with %v, want %v", h.group[id].Halted(), want)
		}
		claim.Position += 1 << 40
	}
	h.open(id)
}

// wantIsolated runs a whole round of inquiry, which must not help the replica.
func (h *hosts) wantIsolated(id int32) {
	h.t.Helper()
	g := h.group[id]
	if (&inquirer{host: h.up[id]}).round(h.t.Context(), []*Group{g}); !g.isolated() {
		h.t.Fatalf("the replica on node %d is not isolated", id)
	}
}

func (h *hosts) awaitRecovery(id int32) {
	h.t.Helper()
	eventually(h.t, "recovery", func() bool { return !h.group[id].RolledBack() })
}

func TestRolledBackReplicaWaitsForAllVoters(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 3)
	h.openAll(3)
	h.propose("a")
	h.wantAll([]string{"a"})
	h.stop(3)
	h.rollBack(1)
	h.wantIsolated(1)
	h.start(3)
	h.open(3)
	h.awaitRecovery(1)
	h.propose("b")
	h.wantAll([]string{"a", "b"})

	h.stop(3)
	h.stop(1)
	h.start(1)
	if h.open(1); h.group[1].RolledBack() {
		t.Error("a restart has forgotten the recovery")
	}
}

func TestRolledBackMajorityWaitsForConsent(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 3)
	h.openAll(3)
	h.propose("a")
	h.wantAll([]string{"a"})
	h.stop(3)
	h.rollBack(1)
	h.rollBack(2)
	h.start(3)
	h.open(3)
	eventually(t, "answers", func() bool { return len(h.up[1].inquirer.ask(t.Context(), []uint64{10, 20, 30})) == 2 })
	h.wantIsolated(1)
	rollback, _ := h.up[1].Rollback()
	h.up[1].AcceptLoss(rollback)
	h.awaitRecovery(1)
	h.awaitRecovery(2)
	h.propose("b")
	h.wantAll([]string{"a", "b"})
	if term := h.group[2].raft.CurrentTerm(); term <= TermGap {
		t.Errorf("the term is %d, which the voters may have used and forgotten", term)
	}
}

func TestQuarantineAdmits(t *testing.T) {
	g := &Group{quarantine: new(quarantine)}
	q := g.quarantine
	f := func(cmd any, want bool) {
		t.Helper()
		if q.admits(cmd) != want {
			t.Errorf("%T%+[1]v: want %t", cmd, want)
		}
	}
	f(new(raft.AppendEntriesRequest), false)
	q.floor.Store(&floor{end: position{11, 3}})
	if err := errors.Join(g.setFloor(floor{end: position{10, 3}}, 3), g.setFloor(floor{end: position{12, 3}}, 3)); err != nil { // it only falls
		t.Fatal(err)
	}
	f(new(raft.AppendEntriesRequest), true)
	f(new(raft.TimeoutNowRequest), false)
	for end, want := range map[position]bool{{10, 3}: true, {1, 4}: true, {9, 3}: false, {99, 2}: false} {
		f(&raft.RequestVoteRequest{LastLogIndex: end.index, LastLogTerm: end.term}, want)
		f(&raft.RequestPreVoteRequest{LastLogIndex: end.index, LastLogTerm: end.term}, want)
	}
	q.over.Store(true)
	f(new(raft.TimeoutNowRequest), true)
}

func TestPeersNoticeAnOlderDisk(t *testing.T) {
	running(t, 3, func(t *testing.T, h *hosts) {
		h.lead()
		must(t, h.up[3].DetectRollbacks())
		old := h.fs(3).(*vfs.Mem).Image(nil)
		h.propose("b")
		pass(3 * time.Second)
		h.stop(3)
		h.fs = func(int32) FS { return old }
		h.start(3)
		h.up[3].AwaitWitnesses(t.Context())
		h.open(3)
		equal(t, h.group[3].quarantine != nil, true)
		h.awaitRecovery(3)
		h.wantAll([]string{"a", "b"})
	})
}

func TestRolledBackLeaderRecoversStepByStep(t *testing.T) {
	stepped(t, 3, func(t *testing.T, h *hosts) {
		var status atomic.Pointer[Status]
		halts := 0
		g := h.lead(func(c *GroupConfig) { c.OnHalt, c.OnStatus = func() { halts++ }, func(s Status) { status.Store(&s) } })
		h.stop(2)
		h.stop(3)
		lost := g.Propose([]byte("lost"), nil)
		pass(moment)
		h.rollBack(1)
		fails(t, lost.Error())
		g = h.group[1]
		equal(t, tuple(halts, *status.Load(), g.LastIndex()), tuple(1, Status{Term: 2}, 3))
		f := func(want testimony, rolledBack bool) {
			t.Helper()
			must(t, g.endQuarantine())
			got, err := g.host.handleInquiry(2, []uint64{10, 11})
			must(t, err)
			equal(t, got, map[uint64]testimony{10: want})
			g.host.failover.scan(true)
			equal(t, tuple(g.RolledBack(), g.raft.ReloadableConfig().HeartbeatTimeout == never), tuple(rolledBack, rolledBack))
			equal(t, tuple(g.admits(new(raft.AppendEntriesRequest)), g.host.failover.lost.Load() > 0), tuple(!want.Isolated, !want.Isolated))
		}
		f(testimony{g.raft.CurrentTerm(), 2, 3, []uint64{10, 20, 30}, true}, true)
		must(t, g.setFloor(floor{position{9, 4}, []uint64{10, 20}}, 7))
		equal(t, tuple(g.store.GetUint64(keyVoteTerm)), tuple(7, nil))
		f(testimony{7, 4, 9, []uint64{10, 20}, false}, true)
		must(t, g.setFloor(floor{end: position{3, 2}}, 8))
		f(testimony{7, 2, 3, []uint64{10, 20, 30}, false}, false)
	})
}

func TestRolledBackSoleVoterWaitsForItsTarget(t *testing.T) {
	running(t, 1, func(t *testing.T, h *hosts) {
		host := h.lead().host
		h.rollBack(1)
		h.group[1].SetTarget(Target{Replicas: []uint64{10}})
		h.wantIsolated(1)
		pass(time.Second)
		id, _ := host.Rollback()
		host.BoundRollback(id, 12)
		h.propose("b")
		equal(t, h.group[1].Status().Term > TermGap, true)
		for replica, want := range map[uint64]bool{11: true, 12: false} {
			g, err := host.OpenGroup(GroupConfig{Replica: replica, StateMachine: new(list)})
			must(t, err)
			pass(time.Second)
			_, testifies := g.testify()
			equal(t, tuple(g.RolledBack(), testifies), tuple(want, true))
		}
	})
}
