package replication

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// TestReplicaThatOpensLate: its node has been up for long, without it, so that
// raft's calls have failed. It gets all there is once it is open, though nothing
// new is proposed.
func TestReplicaThatOpensLate(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 3)
	h.open(1, 1, 2, 3)
	h.open(2, 1, 2, 3)
	h.propose(numbers(0, 20)...)
	scans := h.up[h.leader()].failover.scans.Load()
	eventually(t, "scans without it", func() bool { return h.up[h.leader()].failover.scans.Load() > scans+15 })
	h.open(3, 1, 2, 3)
	began := time.Now()
	h.wantAll(numbers(0, 20))
	t.Logf("it had everything after %v", time.Since(began).Round(time.Millisecond))
}

// ledByFirst starts a group of three, and has node 1 lead it.
func ledByFirst(t *testing.T) *storm {
	s := newStorm(t, 1, 3, 1, true)
	s.slow = 30 * time.Second
	t.Cleanup(s.end)
	for id := int32(1); id <= 3; id++ {
		s.start(id)
	}
	s.within(healLimit, nil, s.joined)
	s.within(healLimit, nil, s.led)
	s.within(healLimit, nil, s.agreed)
	if leader := s.open[1].Status().Leader; leader != 1 {
		if err := s.open[leader].Transfer(1); err != nil {
			t.Fatal(err)
		}
		s.within(healLimit, nil, s.led)
		s.within(healLimit, nil, s.agreed)
	}
	return s
}

// TestTransferToTheLoserOfAnElection: raft leaves the loser a candidate, which ignores TimeoutNow.
func TestTransferToTheLoserOfAnElection(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		s := ledByFirst(t)
		winner, loser := s.open[2], s.open[3]
		s.net.slow(3, 1, 20*time.Millisecond)
		s.net.slow(3, 2, 20*time.Millisecond)
		loser.stand(0)
		winner.stand(0)
		s.within(healLimit, nil, s.led)
		s.net.heal()
		s.within(healLimit, nil, s.agreed)
		if state := loser.raft.State(); state != raft.Candidate {
			t.Fatalf("the loser is a %v", state)
		}
		if err := winner.Transfer(3); err != nil {
			t.Fatal(err)
		}
		if s.within(healLimit, nil, s.led); !loser.Status().Leading {
			t.Errorf("after the transfer: %+v", loser.Status())
		}
	})
}

// TestOutdatedReports: by what they reported shortly before the leader was lost, in its election or
// after their starts, each survivor would have the longer log, and they would split the vote.
func TestOutdatedReports(t *testing.T) {
	for _, written := range []bool{false, true} {
		inFakeTime(t, func(t *testing.T) {
			s := ledByFirst(t)
			s.pass(reportTTL)
			term := s.open[1].Status().Term
			old := report{term: term, logTerm: term - 1, logLast: 1, at: time.Now()}
			if written {
				old.logTerm = term
			}
			for replica, other := range map[uint64]uint64{2: 3, 3: 2} {
				s.open[replica].host.failover.store(replica, other, old)
				s.net.slow(int32(replica), int32(other), 10*time.Millisecond)
			}
			s.pass(reportTTL / 3)
			if written {
				if err := s.open[1].Propose([]byte("a"), nil).Error(); err != nil {
					t.Fatal(err)
				}
				s.within(healLimit, nil, s.agreed)
			}
			if s.open[2].raft.State() == raft.Candidate {
				term++ // it has lost the first election, and needs a term to become a follower (stand)
			}
			s.stop(1)
			s.within(healLimit, nil, s.led)
			if got := s.open[2].Status().Term; got != term+1 {
				t.Errorf("written %t: the election took %d terms", written, got-term)
			}
		})
	}
}

// withoutThird starts a group of three, led by node 1, and closes node 3's replica. It
// returns when the leader has tried that one so often that it will not soon again.
func withoutThird(t *testing.T) *storm {
	s := ledByFirst(t)
	if err := s.open[3].Close(); err != nil {
		t.Fatal(err)
	}
	delete(s.open, 3)
	g := s.open[1]
	if err := g.Propose([]byte("a"), nil).Error(); err != nil {
		t.Fatal(err)
	}
	s.net.slow(1, 2, 700*time.Millisecond) // the empty entries themselves are not committed at once
	began := time.Now()
	for range 10 {
		last := g.LastIndex()
		s.within(2*maxNudge, nil, func() string {
			if g.LastIndex() == last {
				return "no empty entry for the replica that lacks one"
			}
			return ""
		})
	}
	if took := time.Since(began); took < 2*maxNudge {
		t.Errorf("10 empty entries within %v, though they do not help", took)
	}
	s.net.slow(1, 2, 0)
	s.within(healLimit, nil, s.agreed)
	return s
}

// TestReplicaThatOpensVeryLate gets all there is as soon.
func TestReplicaThatOpensVeryLate(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		s := withoutThird(t)
		s.pass(maxNudge / 3) // raft waits for some seconds before it tries, and gives up after one
		s.openGroups(3)
		s.within(healLimit, nil, s.agreed)
	})
}

// TestLostEntryBesideAMissingReplica: a connection breaks under an entry. It is committed
// soon, though another replica takes nothing whatever is tried.
func TestLostEntryBesideAMissingReplica(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		s := withoutThird(t)
		s.net.slow(1, 2, time.Second)
		s.open[1].Propose([]byte("b"), nil)
		s.pass(100 * time.Millisecond)
		s.net.slow(1, 2, 0)
		s.net.drop(1, 2)
		s.within(healLimit, nil, s.agreed)
	})
}

// TestRestartedFollowerOfAnIdleGroup applies what was committed before, though
// nobody proposes anything, and the leader had told it all before.
func TestRestartedFollowerOfAnIdleGroup(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 3)
	h.openAll(3)
	h.propose(numbers(0, 20)...)
	h.wantAll(numbers(0, 20))
	id := h.leader()%3 + 1
	h.stop(id)
	h.start(id)
	h.open(id, 1, 2, 3)
	h.wantAll(numbers(0, 20))
}

// TestCloseWhileAStepWaits: a membership step waits for a majority that is gone,
// and so does not end by itself.
func TestCloseWhileAStepWaits(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 3)
	h.openAll(3)
	h.propose("1")
	leader := h.leader()
	for id := int32(1); id <= 3; id++ {
		if id != leader {
			h.stop(id)
		}
	}
	g := h.group[leader]
	last := g.LastIndex()
	g.SetTarget(Target{Epoch: 1, Generation: 2, Replicas: []uint64{10, 20, 30, 40}})
	eventually(t, "step", func() bool { return g.moving.Load() && g.LastIndex() > last || !g.Status().Leading })
	done := make(chan struct{})
	go func() {
		defer close(done)
		h.stop(leader)
	}()
	select {
	case <-done:
	case <-time.After(20 * time.Second):
		t.Fatal("the host does not close")
	}
}

// TestAskedAfterClose: raft may take a request after its end, which it then never answers.
func TestAskedAfterClose(t *testing.T) {
	h := startHosts(t, StoreWAL, 2)
	h.openAll(2)
	h.propose("1")
	leader := h.leader()
	g, other := h.group[leader], uint64(3-leader)*10
	term := g.Status().Term
	if err := g.Close(); err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for range 64 { // whether raft takes it is left to chance
			if g.VerifyTerm(term) == nil || g.Transfer(other) == nil {
				t.Error("a closed replica leads")
			}
		}
	}()
	select {
	case <-done:
	case <-time.After(20 * time.Second):
		t.Fatal("no answer from a closed replica")
	}
}

// TestNoWorkAfterClose: reports that still come while a host closes start nothing.
func TestNoWorkAfterClose(t *testing.T) {
	h := startHosts(t, StoreWAL, 1)
	host := h.up[1]
	h.stop(1)
	host.spawn(func() { t.Error("a goroutine was started after Close") })
}

func TestBetter(t *testing.T) {
	now := time.Now()
	reports := map[uint64]report{
		1: {7, 5, 10, now, 1}, 2: {7, 5, 12, now, 2}, 3: {7, 5, 10, now, 3}, 4: {6, 9, 99, now, 4}, 5: {7, 9, 99, now.Add(-2 * reportTTL), 5},
	}
	voters := []uint64{1, 2, 3, 4, 5}
	for own, want := range map[uint64]int{1: 1, 2: 0, 3: 2, 4: 0, 5: 0, 6: 0} {
		if got := better(voters, reports, own, 7, now); got != want {
			t.Errorf("before %d come %d, want %d", own, got, want)
		}
	}
}
