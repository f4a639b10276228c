package replication

import (
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// gatedList applies nothing but "a" until its gate is closed.
type gatedList struct {
	StateMachine
	gate chan struct{}
}

func (l gatedList) ApplyBatch(entries []*raft.Log) []any {
	if len(entries) > 0 && entries[0].Index > 3 {
		<-l.gate
	}
	return l.StateMachine.ApplyBatch(entries)
}

func TestLeaderThatAppliesNothingIsReplaced(t *testing.T) {
	for _, stopped := range []bool{false, true} {
		running(t, 3, func(t *testing.T, h *hosts) {
			gate := make(chan struct{})
			defer close(gate)
			g := h.lead(func(c *GroupConfig) {
				if c.Replica == 10 {
					c.StateMachine = gatedList{c.StateMachine, gate}
				}
			})
			if pass(2 * minStall); stopped {
				g.Stop(io.EOF)
			} else {
				g.Propose([]byte("b"), nil)
			}
			pass(minStall - moment)
			equal(t, tuple(g.Status().Leading, g.Stalled(), g.yields()), tuple(true, false, stopped))
			pass(time.Second)
			equal(t, tuple(g.Status().Leading, g.Stalled(), g.yields(), g.Status().Term), tuple(false, false, true, 3))
			equal(t, g.admits(&raft.AppendEntriesRequest{Entries: make([]*raft.Log, 1)}), !stopped)
			equal(t, g.admits(new(raft.AppendEntriesRequest)), true)
			fails(t, h.group[h.leader()].Transfer(10))
			equal(t, tuple(h.up[h.leader()].Defeated(1)), tuple(!stopped, !stopped)) // a stopped one does not catch up
		})
	}
}

func TestLeaderThatCommitsNothingStepsDown(t *testing.T) {
	stepped(t, 3, func(t *testing.T, h *hosts) {
		g, now := h.lead(), time.Now()
		// stalls returns the seconds until a new wait for a commit counts as a stall, or limit.
		stalls := func(limit int) int {
			g.care.commit++
			g.care.last = g.care.commit + 1
			defer pass(moment)
			for i := range 4 * limit {
				now = now.Add(time.Second / 4)
				if g.host.checkProgress(g, now); g.stalled.Load() {
					return i / 4
				}
			}
			return limit
		}
		g.sendingTo.Store(uint64(20), true)
		equal(t, stalls(30), 30)
		g.sendingTo.Clear()
		h.stop(3)
		pass(2 * time.Second)
		equal(t, tuple(stalls(30), stalls(30), g.Stalled()), "[4 4 true]") // the others could elect nobody
		equal(t, tuple(stalls(2), stalls(30)), "[2 7]")                    // a slow commit extends the timeout
		h.start(3)
		h.open(3)
		pass(2 * time.Second)
		now, g.host.failover.waits = time.Now().Add(-minStall), waits{}
		equal(t, tuple(stalls(30), g.Status().Leading, g.admits(new(raft.TimeoutNowRequest))), "[4 false false]")
		equal(t, stalls(30), 8)
		for age, want := range map[time.Duration]string{0: "[2 false true]", 2 * shunned: "[2 false false]", 2*shunned + 1: "[2 true false]", stallMemory: "[0 true false]"} {
			g.stalls.Load().last = time.Now().Add(-age)
			equal(t, tuple(g.recentStalls().count, g.admits(new(raft.TimeoutNowRequest)), g.yields()), want)
		}
	})
}

func TestLongestWaitIsForgotten(t *testing.T) {
	var w waits
	at := func(s int64) time.Time { return time.Unix(s, 0) }
	w.note(5, at(0))
	w.note(3, at(11))
	equal(t, tuple(w.longest(at(21)), w.longest(at(31))), "[5ns 3ns]")
	w.note(7, at(31))
	equal(t, w.longest(at(52)), "0s")
}

// hintedLog records the hints that the write-ahead log gets.
type hintedLog struct {
	sharedLog
	hints []any
}

func (l *hintedLog) Park(on bool)         { l.hints = append(l.hints, "parked", on) }
func (l *hintedLog) SetUrgent(on bool)    { l.hints = append(l.hints, "urgent", on) }
func (l *hintedLog) Applied(index uint64) { l.hints = append(l.hints, index) }

func TestLogLearnsTheStateOfItsReplica(t *testing.T) {
	stepped(t, 1, func(t *testing.T, h *hosts) {
		h.open(1, 1)
		g := h.group[1]
		log := &hintedLog{sharedLog: g.host.wal.Group(10)}
		g.store = sharedStore{log}
		g.host.failover.scan(true)
		pass(moment)
		h.propose("a")
		g.host.failover.scan(true)
		g.Stop(io.EOF)
		g.Stop(io.ErrClosedPipe)
		g.host.spawn(func() { time.Sleep(time.Second); log.hints = append(log.hints, "awaited") })
		h.stop(1)
		equal(t, tuple(g.Stopped(), log.hints), "[EOF [urgent true 1 3 urgent false parked true awaited urgent false parked false]]")
	})
}
