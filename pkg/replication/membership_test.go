package replication

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// TestStepsToTarget follows the steps from a configuration to a target. A
// learner is written with a small l.
func TestStepsToTarget(t *testing.T) {
	for _, c := range []struct {
		now, want string
		self      uint64
		steps     string
	}{
		{"1 2 3", "1 2 3", 1, "record"},
		{"1 2 3", "1 2 4", 1, "add 4, promote 4, remove 3, record"},
		{"1 2 3l", "1 2 3", 1, "promote 3, record"},
		{"1 2 3", "4 5 6", 1, "add 4, add 5, add 6, promote 4, promote 5, promote 6, remove 2, remove 3, transfer 4"},
		{"1 2 3 4l", "1 2 3", 2, "remove 4, record"},
	} {
		now, want := parse(c.now), []uint64(nil)
		for _, s := range parse(c.want).Servers {
			want = append(want, replicaOf(s.ID))
		}
		var steps []string
		for range 20 {
			s := nextStep(now, &Target{Replicas: want}, c.self, func(uint64) bool { return true })
			text := string(s.kind)
			if s.replica != 0 {
				text += fmt.Sprint(" ", s.replica)
			}
			steps = append(steps, text)
			if s.kind == stepRecord || s.kind == stepTransfer || s.kind == stepWait {
				break
			}
			now = after(now, s)
		}
		if got := strings.Join(steps, ", "); got != c.steps {
			t.Errorf("from %s to %s: got %s, want %s", c.now, c.want, got, c.steps)
		}
	}
}

// TestStepsWithUnfitReplicas: one step, with replicas that are down or lag.
func TestStepsWithUnfitReplicas(t *testing.T) {
	for _, c := range []struct{ name, now, want, unfit, step string }{
		{"a learner lags: nothing is removed before it is a voter", "1 2 3 4l", "1 2 4", "4", "wait"},
		{"one of two learners lags: the other is promoted", "1 2 3 4l 5l", "1 4 5", "4", "promote 5"},
		{"a replica is rebuilt elsewhere", "1 2 3 4l", "1 2 4", "3", "promote 4"},
		{"the dead one goes", "1 2 3 4", "1 2 4", "3", "remove 3"},
		{"the dead one goes first", "1 2 3 4 5", "1 4 5", "3", "remove 3"},
		{"a promotion that leaves no majority", "1 2 3 4l", "1 2 4", "2 3", "wait"},
		{"a promotion to three, with two of them fit", "1 2 3l", "1 2 3", "2", "promote 3"},
		{"a learner whose target was given up, though a wanted one lags", "1 2 3 4l 5l", "1 2 5", "5", "remove 4"},
		{"a voter whose target was given up", "1 2 3 4", "1 2 3", "", "remove 4"},
		{"two wanted ones are down: a live one must stay", "1 2 3 4", "1 3 4", "3 4", "wait"},
		{"the new one is down: a live one stays", "1 2 3 4", "1 2 4", "4", "wait"},
		{"one that stays is down: the new one is for the one that goes", "1 2 3 4", "1 2 4", "2", "remove 3"},
		{"the new one is down, and so is one that goes", "1 2 3 4 5", "1 2 4", "3 4", "remove 3"},
		{"of two, the other wanted one is down", "1 2 3", "1 2", "2", "wait"},
		{"self goes, but nobody can take over", "1 2 3", "2 3", "2 3", "wait"},
		{"self goes, the second can take over", "1 2 3", "2 3", "2", "transfer 3"},
	} {
		var want, unfit []uint64
		for _, s := range parse(c.want).Servers {
			want = append(want, replicaOf(s.ID))
		}
		for _, s := range parse(c.unfit).Servers {
			unfit = append(unfit, replicaOf(s.ID))
		}
		s := nextStep(parse(c.now), &Target{Replicas: want, Former: []uint64{1, 2, 3}}, 1, func(id uint64) bool { return !slices.Contains(unfit, id) })
		got := string(s.kind)
		if s.replica != 0 {
			got += fmt.Sprint(" ", s.replica)
		}
		if got != c.step {
			t.Errorf("%s: from %s to %s without %q: got %s, want %s", c.name, c.now, c.want, c.unfit, got, c.step)
		}
	}
}

// behind is a list that applies nothing while it is held.
type behind struct {
	*list
	held sync.Mutex
}

func (b *behind) ApplyBatch(entries []*raft.Log) []any {
	b.held.Lock()
	defer b.held.Unlock()
	return b.list.ApplyBatch(entries)
}

// hold has it apply nothing until release is called.
func (b *behind) hold(t *testing.T) (release func()) {
	b.held.Lock()
	release = sync.OnceFunc(b.held.Unlock)
	t.Cleanup(release)
	return release
}

// startBehind starts a group of three that has applied one entry.
func startBehind(t *testing.T) (*hosts, map[int32]*behind) {
	t.Helper()
	h, machines := startHosts(t, StoreWAL, 3), make(map[int32]*behind)
	for id := range h.up {
		m := &behind{list: new(list)}
		g, err := h.up[id].OpenGroup(GroupConfig{Replica: uint64(id) * 10, Name: "list", Initial: []uint64{10, 20, 30}, StateMachine: m, Membership: m})
		if err != nil {
			t.Fatal(err)
		}
		h.lists[id], h.group[id], machines[id] = m.list, g, m
	}
	h.propose("0")
	h.wantAll([]string{"0"})
	return h, machines
}

// TestFormerLeaderConfirmsNothing: a leader that is replaced while it is asked for its
// group's members does not know of those that the next one adds.
func TestFormerLeaderConfirmsNothing(t *testing.T) {
	t.Parallel()
	h, machines := startBehind(t)
	old := h.leader()
	g, next := h.group[old], old%3+1
	release, last := machines[old].hold(t), g.LastIndex()
	g.Propose([]byte("1"), nil)
	confirmed := make(chan error, 1)
	go func() {
		_, err := g.confirm(40)
		confirmed <- err
	}()
	eventually(t, "what it asks its followers to be committed", func() bool { return g.raft.CommitIndex() >= last+2 })
	eventually(t, "the next leader", func() bool {
		_ = g.Transfer(uint64(next) * 10) // tried again
		return g.raft.State() != raft.Leader && h.leader() != old
	})
	release()
	if <-confirmed == nil {
		t.Error("a replica that leads no more confirms the members")
	}
}

// TestNewLeaderKnowsWhatWasReached: a new leader whose state machine is behind, and whose
// view of the cluster is old, does not undo what its group has reached meanwhile.
func TestNewLeaderKnowsWhatWasReached(t *testing.T) {
	t.Parallel()
	h, machines := startBehind(t)
	old := h.leader()
	next := old%3 + 1
	release := machines[next].hold(t)
	h.group[old].SetTarget(Target{Epoch: 1, Generation: 2, Replicas: []uint64{10, 20, 30}})
	reached := func(id int32) func() bool {
		return func() bool { _, generation := machines[id].Reached(); return generation == 2 }
	}
	eventually(t, "the target to be reached", reached(old))

	g := h.group[next]
	g.SetTarget(Target{Epoch: 1, Generation: 1, Replicas: []uint64{10, 20, 30, 40}})
	leads := func() bool {
		if g.Status().Leading {
			return true
		}
		_ = h.group[h.leader()].Transfer(uint64(next) * 10) // tried again
		return false
	}
	eventually(t, "the next leader", leads)
	unchanged := func(when string) {
		t.Helper()
		scans := &h.up[next].failover.scans // each has a leader look at its target
		seen := scans.Load()
		eventually(t, "scans", func() bool { return leads() && scans.Load() >= seen+4 })
		if _, learners := g.Members(); len(learners) > 0 {
			t.Fatalf("%s: the new leader has added %v for a target that was left behind", when, learners)
		}
	}
	unchanged("before it has applied that")
	release()
	eventually(t, "the new leader to know", reached(next))
	unchanged("after it has applied that")
	g.SetTarget(Target{Epoch: 0, Generation: 9, Replicas: []uint64{10, 20, 30, 40}})
	unchanged("with a target from before etcd was restored")
}

// TestLearnersConfirmNobody: a leader whose other voter is away is not confirmed by a
// learner. The others may have another leader by then.
func TestLearnersConfirmNobody(t *testing.T) {
	t.Parallel()
	h := startHosts(t, StoreWAL, 3)
	h.open(1, 1, 2)
	h.open(2, 1, 2)
	h.open(3)
	h.propose("1")
	leader := h.leader()
	g, other := h.group[leader], 3-leader
	if err := g.raft.AddNonvoter(serverID(30), serverAddr(30), 0, 0).Error(); err != nil {
		t.Fatal(err)
	}
	h.wantAll([]string{"1"})
	if err := h.group[other].Close(); err != nil { // its node stays, so that the leader does too
		t.Fatal(err)
	}
	term, asked := g.Status().Term, time.Now()
	verified := make(chan error, 1)
	go func() { verified <- g.VerifyTerm(term) }()
	eventually(t, "word of the leader to the learner", func() bool {
		g.trans.TellLeader(30, term)
		h.up[leader].net.FlushBeats(3)
		return len(verified) > 0 || h.group[3].raft.LastContact().After(asked)
	})
	if len(verified) > 0 && <-verified == nil {
		t.Fatal("confirmed without the other voter")
	}
	h.open(other, 1, 2)
	// Not in the old term: a leader steps down once its majority is away for the lease.
	eventually(t, "confirmation by the other voter", func() bool {
		g := h.group[h.leader()]
		return g.VerifyTerm(g.Status().Term) == nil
	})
}

func parse(text string) (c raft.Configuration) {
	for _, f := range strings.Fields(text) {
		suffrage := raft.Voter
		if id, ok := strings.CutSuffix(f, "l"); ok {
			f, suffrage = id, raft.Nonvoter
		}
		c.Servers = append(c.Servers, raft.Server{ID: raft.ServerID(f), Address: raft.ServerAddress(f), Suffrage: suffrage})
	}
	return c
}

func after(c raft.Configuration, s step) (next raft.Configuration) {
	id := serverID(s.replica)
	for _, have := range c.Servers {
		switch {
		case have.ID != id:
			next.Servers = append(next.Servers, have)
		case s.kind == stepPromote:
			have.Suffrage = raft.Voter
			next.Servers = append(next.Servers, have)
		}
	}
	if s.kind == stepAdd {
		next.Servers = append(next.Servers, raft.Server{ID: id, Address: serverAddr(s.replica), Suffrage: raft.Nonvoter})
	}
	return next
}

// deaf is a list that takes in nothing of what its group has reached, like a state machine
// that could not apply an entry before.
type deaf struct{ *list }

func (deaf) Reached() (epoch, generation int64) { return 0, 0 }

// TestRecordIsNotRepeatedAtOnce: a leader whose state machine takes nothing any more does
// not fill the log with what its group has reached.
func TestRecordIsNotRepeatedAtOnce(t *testing.T) {
	t.Parallel()
	h, m := startHosts(t, StoreWAL, 1), deaf{new(list)}
	g, err := h.up[1].OpenGroup(GroupConfig{Replica: 10, Name: "list", Initial: []uint64{10}, StateMachine: m, Membership: m})
	if err != nil {
		t.Fatal(err)
	}
	h.lists[1], h.group[1] = m.list, g
	h.propose("0")
	scans := &h.up[1].failover.scans // each has a leader look at its target
	seen, last := scans.Load(), g.LastIndex()
	g.SetTarget(Target{Epoch: 1, Generation: 1, Replicas: []uint64{10}})
	eventually(t, "scans", func() bool { return scans.Load() >= seen+10 })
	if more := g.LastIndex() - last; more > scans.Load()-seen+5 {
		t.Errorf("%d entries in %d scans", more, scans.Load()-seen)
	}
}

func TestTargetsAreReachedInOrder(t *testing.T) {
	running(t, 3, func(t *testing.T, h *hosts) {
		g := h.lead()
		f := func(target Target, want string) {
			t.Helper()
			g.SetTarget(target)
			pass(time.Second)
			equal(t, *g.target.Load(), target)
			equal(t, tuple(tuple(g.Members()), tuple(h.lists[1].Reached()), len(g.host.TargetReached())), want)
		}
		f(Target{1, 5, []uint64{10, 40}, nil}, "[[[10 20 30] [40]] [0 0] 0]")
		two := []uint64{10, 20}
		f(Target{1, 5, two, nil}, "[[[10 20] []] [1 5] 1]")
		f(Target{1, 6, two, nil}, "[[[10 20] []] [1 6] 1]")
		f(Target{2, 6, two, nil}, "[[[10 20] []] [2 6] 1]")
		f(Target{2, 6, two, two}, "[[[10 20] []] [2 6] 1]")
		f(Target{1, 9, two[:1], nil}, "[[[10 20] []] [2 6] 1]")
		f(Target{2, 6, two[:1], nil}, "[[[10 20] []] [2 6] 1]")
		equal(t, tuple(g.reached.Load() == g.target.Load(), g.rounds.of[30] == nil), "[true true]")
	})
}

// TestInSyncIsKnownWhenAMoveEnds: the peers are told at that moment, also by a leader that no scan has visited yet.
func TestInSyncIsKnownWhenAMoveEnds(t *testing.T) {
	running(t, 4, func(t *testing.T, h *hosts) {
		must(t, h.lead().Transfer(20))
		pass(moment)
		h.group[2].SetTarget(Target{Epoch: 1, Generation: 2, Replicas: []uint64{20, 30, 40}})
		pass(moment)
		equal(t, tuple(len(h.up[2].TargetReached()), h.group[2].InSync(time.Hour, nil)), "[1 [20 30 40]]")
	})
}
