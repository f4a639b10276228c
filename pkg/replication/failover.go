package replication

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/raftnet"
)

// failover finds a leader for each group that has none, without waiting for
// raft's timers: those are slow, since each tick of theirs costs as often as
// there are groups.
//
// A replica is an orphan while its raft knows no leader (it was just opened, or
// its leader stepped down), while the leader's node is lost (its connection
// broke and can't be made again, its pings stopped, or another process answers
// in its place), and once the leader itself has said that it leads no more. An
// orphan reports the end of its log to the group's other replicas, again and
// again. A leader that gets such a report makes itself heard at once.
//
// Raft's TimeoutNow skips pre-vote and the check for a known leader, so nobody
// acts alone: once as many voters as an election needs are orphans, the one with
// the longest log (ties by order in the configuration) lets itself time out. All
// choose the same one, since two that stand at once would split the votes and
// wait out an election timeout each. A candidate that got stuck is first made a
// follower by a vote request of a higher term with an empty log, which nobody
// grants.
//
// A replica whose log refuses entries for want of space would lose an election as soon
// as it has won it, each time at the cost of a term and a vote, for which a full log has
// little room. It reports an empty log, which nobody counts, and does not stand.
type failover struct {
	host  *Host
	wake  chan struct{}
	next  chan struct{} // a group of those that others wait for has a leader
	scans atomic.Uint64 // regular ones that were made
	rises atomic.Uint64 // how often a peer came up
	lost  atomic.Int64  // orphans here

	orphans map[uint64]*orphan // by replica; belongs to run
	slack   time.Duration      // what everything may take longer now, since disks or links are slow; belongs to run
	waits   waits              // belongs to run
	putOff  time.Time          // when an orphan last had to wait for others to be elected; belongs to run
	waiting atomic.Bool        // an orphan does
	full    bool               // the log here refuses entries; belongs to run

	mu        sync.Mutex
	restarted map[int32]bool               // nodes whose process is another one than before
	reports   map[uint64]map[uint64]report // replica here -> reporting replica -> its newest
}

// orphan is a replica here whose group has no leader, as far as is known here.
type orphan struct {
	g      *Group
	lost   leadership // the last that was known; zero after a start
	since  time.Time
	told   time.Time // when it last reported
	term   uint64    // raft's current one at the last scan
	voted  time.Time // when that was seen to rise
	raised time.Time // when it last took over a higher term
	tried  time.Time // when it last stood
	again  time.Time // when it may stand again
	tries  int
	heard  int // how many other replicas have reported to it; see hasNewListener
}

const (
	scanInterval = 150 * time.Millisecond
	scanSpacing  = 5 * time.Millisecond // between scans that something asked for
	scanShare    = 4                    // and this many times as long as a scan takes, so that groups get on
	// scanTurns is how many regular scans take turns at looking closely at
	// followers for which nothing seems wrong.
	scanTurns = 8
	// fullCount is how long a group that never had a leader waits for all its
	// voters, so that the preferred one is elected.
	fullCount = 2 * time.Second
	minRetry  = 400 * time.Millisecond // of a candidate that was not elected
	maxRetry  = 5 * time.Second
	// canvass is how long an election that others have begun is left alone.
	canvass = 300 * time.Millisecond
	// substitute is how long the next best waits for the chosen one to be elected. It doubles
	// with each of its own tries, which may be what keeps a slow one from winning.
	substitute = 3 * time.Second
	// standsAtOnce bounds the candidates of this node. Ten thousand that stand at once
	// keep each other and the pings waiting; in turn they are all elected sooner.
	standsAtOnce = 512
	// manyOrphans report as seldom as those that have waited for long.
	manyOrphans = 1024
)

func newFailover(h *Host) *failover {
	return &failover{
		host: h, wake: make(chan struct{}, 1), next: make(chan struct{}, 1), restarted: make(map[int32]bool),
		orphans: make(map[uint64]*orphan), reports: make(map[uint64]map[uint64]report),
	}
}

func (f *failover) register() {
	f.host.net.Watch(func(ev raftnet.PeerEvent) {
		if ev.Up {
			f.rises.Add(1)
			f.host.inquirer.poke()
		}
		if ev.Restarted {
			f.mu.Lock()
			f.restarted[ev.Node] = true
			f.mu.Unlock()
		}
		f.poke()
	})
}

// poke asks for a scan now.
func (f *failover) poke() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// elected lets the next orphans stand, if some wait for that.
func (f *failover) elected() {
	if f.waiting.Load() {
		select {
		case f.next <- struct{}{}:
		default:
		}
	}
}

// run looks after all groups until ctx ends.
func (f *failover) run(ctx context.Context) {
	tick := time.NewTicker(scanInterval)
	defer tick.Stop()
	var last time.Time
	spacing := scanSpacing
	pause := time.NewTimer(0)
	defer pause.Stop()
	for {
		regular := false
		select {
		case <-ctx.Done():
			return
		case <-f.next:
			if f.host.Healthy() {
				f.elect(time.Now())
			}
			continue
		case <-f.wake:
		case <-tick.C:
			regular = true
		}
		if wait := spacing - time.Since(last); wait > 0 {
			pause.Reset(wait)
			select {
			case <-pause.C:
			case <-ctx.Done():
				return
			}
		}
		began := time.Now()
		f.disown()
		f.scan(regular)
		if regular {
			f.prune(time.Now())
			f.scans.Add(1)
		}
		last = time.Now()
		spacing = min(max(scanSpacing, scanShare*last.Sub(began)), scanInterval)
	}
}

// disown notes that what nodes led they lead no more: their process was restarted.
func (f *failover) disown() {
	f.mu.Lock()
	if len(f.restarted) == 0 {
		f.mu.Unlock()
		return
	}
	restarted := f.restarted
	f.restarted = make(map[int32]bool)
	f.mu.Unlock()
	for _, g := range f.host.Groups() {
		lead := *g.leadership.Load()
		if at, ok := f.host.cfg.Resolver.NodeOf(lead.leader); ok && restarted[at] && lead.leader != g.replica {
			g.disowned.Store(&disowned{of: lead, at: time.Now()})
		}
	}
}

// orphaned says whether the group has no leader as far as is known here.
func (f *failover) orphaned(g *Group, now time.Time, alive func(int32) bool) bool {
	status := g.status.Load()
	if status.Leading || g.raft.State() == raft.Leader {
		return false
	}
	if status.Leader == 0 {
		return true
	}
	heard := g.raft.LastContact()
	if d := g.disowned.Load(); d != nil && d.of == *g.leadership.Load() && now.Sub(d.at) > d.pause && heard.Before(d.at) {
		return true
	}
	if now.Sub(heard) > f.host.cfg.HeartbeatTimeout*3/10 {
		return true // raft's heartbeats come each tenth or two: it may lead no more, though its node is up
	}
	node, ok := f.host.cfg.Resolver.NodeOf(status.Leader)
	return ok && !alive(node)
}

// aliveNow looks up each node once. One that responds to pings but takes no data counts as lost:
// its word that it has stepped down may not get through.
func (f *failover) aliveNow() func(int32) bool {
	seen := make(map[int32]bool)
	return func(node int32) bool {
		up, ok := seen[node]
		if !ok {
			up = f.host.net.Carries(node)
			seen[node] = up
		}
		return up
	}
}

// scan looks at all groups: orphans report and stand, and leaders do what they
// owe their followers, the latter only at the regular ones.
func (f *failover) scan(regular bool) {
	groups := f.host.Groups()
	now := time.Now()
	allUp, alive := f.host.net.AllAlive(), f.aliveNow()
	f.slack = f.host.net.Slack()
	var reporting []*orphan
	turn := f.scans.Load() % scanTurns
	for _, g := range groups {
		if g.isolated() {
			continue
		}
		o := f.orphans[g.replica]
		if regular && g.replica%scanTurns == turn {
			g.checkStatus()
			if o == nil {
				g.restrain(false)
			}
		} else if s := g.status.Load(); allUp && o == nil && !s.Leading && s.Leader != 0 && g.disowned.Load() == nil {
			continue // a follower of a leader whose node is up: it may wait for its turn
		}
		switch {
		case !f.orphaned(g, now, alive):
			if o != nil {
				delete(f.orphans, g.replica)
				f.forget(g.replica)
				g.endOrphan()
				g.setUrgent(false)
				g.restrain(false)
			}
			if regular && g.status.Load().Leading {
				f.host.tend(g, now, allUp)
			}
			continue
		case o == nil || o.g != g || o.lost != *g.leadership.Load():
			o = &orphan{g: g, lost: *g.leadership.Load(), since: now}
			f.orphans[g.replica] = o
			f.forgetOutdated(o)
			g.noteOrphan(o)
			g.setUrgent(true)
			if node, ok := f.host.cfg.Resolver.NodeOf(o.lost.leader); ok && o.lost.leader != g.replica && !alive(node) {
				g.trans.DropAppends()
			}
			if o.lost.leader != 0 {
				o.term = o.lost.term
			} else {
				o.term = g.raft.CurrentTerm()
			}
		}
		if term := g.raft.CurrentTerm(); term != o.term {
			o.term, o.voted = term, now
		}
		every := scanInterval - scanSpacing
		if now.Sub(o.since) > patientAfter || len(f.orphans) > manyOrphans {
			every = patientReport
		}
		if f.hasNewListener(o) || now.Sub(o.told) >= every {
			o.told = now
			reporting = append(reporting, o)
		}
	}
	if regular && len(f.orphans) > 0 {
		f.dropClosed(groups)
	}
	f.lost.Store(int64(len(f.orphans)))
	f.checkRoom()
	if !f.host.Healthy() {
		return // it could not be elected, and must not be chosen
	}
	f.report(reporting, now)
	f.elect(now)
}

// checkRoom keeps orphans from standing while the log takes no entries.
func (f *failover) checkRoom() {
	f.full = len(f.orphans) > 0 && f.host.wal != nil && f.host.wal.Refuses()
	for _, o := range f.orphans {
		o.g.restrain(f.full)
	}
}

// elect lets orphans stand for which it is time, a bounded number at once.
func (f *failover) elect(now time.Time) {
	if f.full {
		return
	}
	standing := 0
	for _, o := range f.orphans {
		if now.Sub(o.tried) < minRetry+f.slack && !o.led() {
			standing++
		}
	}
	if standing > standsAtOnce/2 && f.waiting.Load() {
		return // some at a time
	}
	waiting := false
	for _, o := range f.orphans {
		if standing >= standsAtOnce {
			waiting = true
			break
		}
		if !o.led() && f.consider(o, now) {
			standing++
		}
	}
	f.waiting.Store(waiting)
	if waiting {
		f.putOff = now
	}
}

// dropClosed forgets orphans that were closed meanwhile.
func (f *failover) dropClosed(groups []*Group) {
	open := make(map[uint64]bool, len(groups))
	for _, g := range groups {
		open[g.replica] = true
	}
	for replica := range f.orphans {
		if !open[replica] {
			delete(f.orphans, replica)
			f.forget(replica)
		}
	}
}

// handedOver says whether the leadership may just be on its way to another
// replica: the last leader's process is up and led until a moment ago. In raft a
// replica forgets its leader some milliseconds before it takes the term of the
// one that stands, and who stands in between ends that election.
func (f *failover) handedOver(o *orphan, now time.Time) bool {
	if o.lost.leader == 0 || now.Sub(o.since) >= canvass+f.slack {
		return false
	}
	if d := o.g.disowned.Load(); d != nil && d.of == o.lost && d.pause == 0 {
		return false // another process is there
	}
	node, ok := f.host.cfg.Resolver.NodeOf(o.lost.leader)
	return o.lost.leader == o.g.replica || ok && f.host.net.Alive(node)
}

// led says whether the group has got a leader since the scan that found it without.
func (o *orphan) led() bool {
	s := o.g.status.Load()
	return s.Leader != 0 && s.Term > o.lost.term
}

// canvassing says whether the replica is a candidate whose voters have not answered yet.
func (o *orphan) canvassing() bool {
	return o.g.trans.Canvassing() && o.g.raft.State() == raft.Candidate
}

// consider lets this replica stand where it is the chosen one, and says whether it does.
func (f *failover) consider(o *orphan, now time.Time) (stands bool) {
	if now.Before(o.again) || now.Sub(o.voted) < canvass+f.slack || o.g.standing.Load() || f.handedOver(o, now) || o.canvassing() {
		return false
	}
	voters, _ := o.g.members()
	f.mu.Lock()
	reports := f.reports[o.g.replica]
	preferredTold := len(voters) == 0 || !reports[voters[0]].at.IsZero()
	highest := highestTerm(reports, now)
	c := choose(voters, reports, o.lost.term, now)
	if c.replica != 0 && c.replica != o.g.replica {
		// The chosen one may not manage, for whatever reason; but where groups wait for
		// their turn here they do so there.
		waited := min(now.Sub(o.since), now.Sub(o.voted), now.Sub(o.tried), now.Sub(f.putOff))
		if n := better(voters, reports, o.g.replica, o.lost.term, now); n > 0 && waited > (substitute+f.slack)*time.Duration(n<<min(o.tries, 3)) {
			c.replica, c.newest = o.g.replica, reports[o.g.replica]
		}
	}
	f.mu.Unlock()
	early := func() bool {
		switch {
		case f.host.reachable(voters, o.g.replica) < len(voters)/2+1:
			// Who reported may never be connected in the other direction: this one would win
			// no vote, and with its terms keep others from being elected.
			return true
		case now.Sub(o.since) >= fullCount:
			return false
		case o.lost.leader != 0:
			return false
		case c.newest.logLast <= 1:
			return c.count < f.host.reachable(voters, o.g.replica) // a new group, whose logs are all the same
		}
		// The preferred leader's node may be about to open its replica, as this one just did.
		return !preferredTold && f.host.reachable(voters[:1], o.g.replica) > 0
	}
	if c.replica == o.g.replica && !o.g.RolledBack() && !early() {
		o.tried = now
		retry := min(minRetry<<min(o.tries, 10), maxRetry) + f.slack
		o.again = now.Add(retry + rand.N(retry/2)) // two that see different reports may stand at once: not again
		o.tries++
		o.g.alter(func() { o.g.stand(c.term) })
		return true
	}
	if highest > o.g.raft.CurrentTerm() && now.Sub(o.raised) > minRetry+f.slack {
		// Its reports count for nothing with those that know a later term.
		o.raised = now
		o.g.stable.expect(highest)
		o.g.alter(func() { _ = o.g.becomeFollower(highest) }) // if it did not work it is tried again
	}
	return false
}
