package replication

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/base/pace"
)

// A leader is judged by whether its entries make progress, not by whether its node answers
// pings. One that stalls steps down, is the last choice of the next election, and is not
// handed the leadership for a while. See docs/adr/0034.

const (
	// minStall is how long entries may make no progress in a cluster that is otherwise quick.
	minStall = 4 * time.Second
	// stallMemory is how long a stall counts against a replica, and doubles its patience.
	stallMemory = 10 * time.Minute
	// shunned is how long a replica refuses the leadership after its first stall.
	shunned = 30 * time.Second
	// maxDoublings bounds what repeated stalls make of these times.
	maxDoublings = 3
)

// fitness is what speaks against a replica as the leader.
type fitness struct {
	applying atomic.Int64 // the host's uptime when the state machine got its present entries; 0: it is idle
	stalls   atomic.Pointer[stalls]
	stalled  atomic.Bool // it leads, and its entries make no progress
	stopped  atomic.Pointer[error]
}

// stalls are the leaderships that a replica has given up lately.
type stalls struct {
	count int
	last  time.Time
}

// commitWait is a leader's wait for its next commit. It belongs to failover.run.
type commitWait struct {
	mark    uint64 // changes with every progress
	looked  time.Time
	waited  time.Duration
	retried time.Duration // waited at the last attempt to hand over
	tries   int
}

// waits is the longest that any leader here has lately waited for a commit that came.
type waits struct {
	now, before time.Duration // in the present period, and in the one before
	began       time.Time
}

const waitsPeriod = 10 * time.Second

func (w *waits) note(d time.Duration, now time.Time) {
	w.longest(now)
	w.now = max(w.now, d)
}

func (w *waits) longest(now time.Time) time.Duration {
	if age := now.Sub(w.began); age > 2*waitsPeriod {
		*w = waits{began: now}
	} else if age > waitsPeriod {
		*w = waits{before: w.now, began: now}
	}
	return max(w.now, w.before)
}

// uptime is never 0.
func (h *Host) uptime() time.Duration { return time.Since(h.opened) + 1 }

// checkProgress replaces a leader whose entries are not committed, or not applied.
func (h *Host) checkProgress(g *Group, now time.Time) {
	c, w, f := &g.care, &g.care.wait, h.failover
	applying, stopped := g.applying.Load(), g.Stopped() != nil
	mark, waiting := uint64(applying), applying != 0 || stopped
	if !waiting && c.commit < c.last {
		mark, waiting = g.replicationMark()
	}
	if !waiting || mark != w.mark {
		if w.waited > 0 && w.tries == 0 {
			f.waits.note(w.waited, now)
		}
		*w = commitWait{mark: mark, looked: now}
		g.stalled.Store(false)
		return
	}
	w.waited += min(now.Sub(w.looked), 2*scanInterval) // a pause of this process does not count
	w.looked = now
	patience := max(minStall, 2*h.cfg.LeaderLease)<<g.recentStalls().count + f.slack + 2*f.waits.longest(now)
	if applying == 0 {
		patience += min(h.Backlog(), maxStuck) // the followers write as much as this node
	}
	if w.waited-w.retried < patience<<min(w.tries, maxDoublings) {
		return
	}
	w.retried, w.tries = w.waited, w.tries+1
	g.stalled.Store(true)
	successors := g.successors()
	voters, _ := g.members()
	switch waited := w.waited.Round(time.Millisecond); {
	case len(successors) == 0:
	case applying != 0 || stopped:
		// The log works, so a transfer does. It fails if the others are no better off. Unless
		// it has stopped, this replica then goes on serving reads.
		to := successors[w.tries%len(successors)]
		g.alter(func() {
			if g.Transfer(to) == nil {
				g.log.Warn("transferred leadership: committed entries are not applied here", "to", to, "for", waited)
			}
		})
	case len(successors) >= len(voters)/2+1:
		g.stalls.Store(&stalls{min(g.recentStalls().count+1, maxDoublings), now})
		g.alter(func() {
			g.log.Warn("stepping down: entries are not committed", "for", waited)
			_ = g.becomeFollower(g.raft.CurrentTerm() + 1) // fails only when the group closes
		})
	}
}

// replicationMark changes whenever a voter gets further. waiting is false while one is sent
// segments, which has deadlines of its own.
func (g *Group) replicationMark() (mark uint64, waiting bool) {
	voters, _ := g.members()
	for _, id := range voters {
		f, _ := g.trans.Follower(id)
		mark += f.Match
	}
	return mark + g.care.commit, !slices.ContainsFunc(voters, g.isStaging)
}

// successors are the other voters that may do better: their nodes are up, and they have not
// refused entries.
func (g *Group) successors() (ids []uint64) {
	voters, _ := g.members()
	for _, id := range voters {
		node, ok := g.host.cfg.Resolver.NodeOf(id)
		if f, _ := g.trans.Follower(id); id != g.replica && ok && g.host.net.Alive(node) && !f.Refuses {
			ids = append(ids, id)
		}
	}
	return ids
}

func (g *Group) recentStalls() stalls {
	if s := g.stalls.Load(); s != nil && time.Since(s.last) < stallMemory {
		return *s
	}
	return stalls{}
}

// Stalled reports whether the replica leads, and its entries have made no progress for long.
func (g *Group) Stalled() bool { return g.stalled.Load() && g.Status().Leading }

// unfit says that the replica could not commit or apply entries as the leader.
func (g *Group) unfit() bool {
	if began := g.applying.Load(); g.Stopped() != nil || began != 0 && g.host.uptime()-time.Duration(began) > minStall {
		return true
	}
	voters, _ := g.members()
	return g.host.reachable(voters, g.replica) < len(voters)/2+1
}

// wouldBlock reports whether the replica could not apply its log. A follower has not tried the entry that
// blocks its leader (tellable). As a successor it would serve nothing, whereas that leader serves reads.
func (g *Group) wouldBlock() bool {
	bytes := g.unapplied.size()
	return bytes > 0 && g.cfg.WouldBlock != nil && g.cfg.WouldBlock(bytes)
}

// yields says that any other voter is a better candidate now. After a stall that lasts for
// one election if the others may need this replica's longer log. If they are a majority, it lasts
// for several: what stalled this replica may also delay their learning of it.
func (g *Group) yields() bool {
	since := time.Since(g.recentStalls().last) - 2*g.host.net.Slack()
	if g.unfit() || since < substitute {
		return true
	}
	voters, _ := g.members()
	return since < 3*substitute && len(g.successors()) >= len(voters)/2+1
}

// admits reports whether a request from the network may reach raft.
func (g *Group) admits(cmd any) bool {
	if g.quarantine != nil && !g.quarantine.admits(cmd) {
		return false
	}
	switch r := cmd.(type) {
	case *raft.AppendEntriesRequest:
		return len(r.Entries) == 0 || g.Stopped() == nil
	case *raft.RequestVoteRequest:
		g.stable.expect(r.Term)
	case *raft.TimeoutNowRequest:
		select {
		case <-g.begun:
		default:
			return true
		}
		g.stable.expect(g.raft.CurrentTerm() + 1)
		s := g.recentStalls()
		fit := !g.unfit() && !g.wouldBlock() && (s.count == 0 || time.Since(s.last) > shunned<<(s.count-1))
		if _, leader := g.raft.LeaderWithID(); fit && leader != "" && g.raft.State() == raft.Candidate {
			// It lost an election that TimeoutNow began. Raft leaves it a candidate for the rest of
			// that term, and a candidate does not campaign again on this request.
			g.alter(func() { g.stand(0) })
		}
		return fit
	}
	return true
}

// ErrStopped is what Group.Halted returns once a replica has been stopped for StoppedRetry.
var ErrStopped = errors.New("the replica has stopped applying entries")

// StoppedRetry is how long after Group.Stop the owner is asked to open the replica again.
const StoppedRetry = 20 * time.Second

// Stop says that the state machine applies nothing more until the replica is opened again.
// The replica then takes no entries, since it could never release them from the log that it
// shares with others. It still votes, and leads only while nobody else can. After StoppedRetry
// it calls OnHalt, because the cause may have ended.
func (g *Group) Stop(cause error) {
	if !g.stopped.CompareAndSwap(nil, &cause) || g.life.Err() != nil {
		return
	}
	g.park(true)
	g.host.spawn(func() {
		if pace.Sleep(g.life, StoppedRetry) != nil {
			return
		}
		g.halted.CompareAndSwap(nil, &ErrStopped)
		if g.cfg.OnHalt != nil {
			g.cfg.OnHalt()
		}
	})
}

// Stopped returns what Stop was given, or nil.
func (g *Group) Stopped() error {
	if err := g.stopped.Load(); err != nil {
		return *err
	}
	return nil
}

func (g *Group) park(on bool) {
	if s, ok := g.store.(sharedStore); ok {
		s.Park(on)
	}
}

func (g *Group) setUrgent(on bool) {
	if s, ok := g.store.(sharedStore); ok {
		s.SetUrgent(on)
	}
}
