package leadership

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/replica"
	"github.com/raftsman/raftsman/pkg/replication"
)

const (
	handoverPause = 250 * time.Millisecond // between rounds
	// calmRounds is how many rounds are left out while the view stays the same and
	// every leadership is where it belongs: looking at a thousand partitions costs.
	calmRounds = 3
	// handoversAtOnce and handoverSpacing keep many transfers from disturbing
	// clients: each costs some fsyncs on every replica's node.
	handoversAtOnce = 8
	handoverSpacing = 4 * time.Millisecond
	// inSyncNow is how long ago a successor may have had all that the leader has.
	inSyncNow = time.Second
	// A transfer that failed, or whose leadership came back, is tried again later
	// and later.
	urgentRetry    = 100 * time.Millisecond
	maxUrgentRetry = 2 * time.Second
	maxRetry       = 5 * time.Minute
)

// Balancer moves leaderships to where they belong: to the preferred leaders, or
// away from a node that sheds them.
type Balancer struct {
	Options
	excluded   exclusions
	conditions Conditions
	wake       chan struct{}

	mu    sync.Mutex           // one round at a time
	since map[uint64]time.Time // since when replicas are fit to lead
	retry map[cluster.RaftGroupID]attempts
}

// Options configure a Balancer.
type Options struct {
	Self              int32
	LeaderReturnDelay time.Duration // before a restarted node gets its leaderships back
	DrainTimeout      time.Duration // negative: Drain does not wait

	Store    *cluster.Store
	Host     *replication.Host
	Peers    *peers.Directory
	Leaders  *peers.Leaders
	Liveness *peers.Liveness
	Replicas *replica.Manager
	Logger   *slog.Logger
	// IsCorrupt reports whether a replica on any node is known to have a segment that cannot be read.
	IsCorrupt func(replica uint64) bool
	// Changed is called when State may have changed.
	Changed func()
}

// attempts are the transfers of one raft group.
type attempts struct {
	count int
	at    time.Time // the last
	again time.Time // not before
}

// tally is what a round has done.
type tally struct {
	moved int // leaderships handed over
	left  int // that could not be, and somebody is there to take them
	alone int // that nobody can take now
	late  int // of those: somebody could who is merely behind
}

// New does nothing yet.
func New(opts Options) *Balancer {
	return &Balancer{Options: opts, wake: make(chan struct{}, 1), since: make(map[uint64]time.Time), retry: make(map[cluster.RaftGroupID]attempts)}
}

// signal asks for a round now.
func (h *Balancer) signal() {
	select {
	case h.wake <- struct{}{}:
	default:
	}
}

// Run makes rounds until ctx ends.
func (h *Balancer) Run(ctx context.Context) {
	tick := time.NewTicker(handoverPause)
	defer tick.Stop()
	var (
		seen *cluster.View // of the last round, if that found nothing to do
		left int           // rounds to leave out
	)
	for {
		select {
		case <-ctx.Done():
			return
		case <-h.wake:
		case <-tick.C:
			if left > 0 && h.Store.View() == seen {
				left--
				continue
			}
		}
		seen, left = h.Store.View(), 0
		if h.round(ctx) == (tally{}) {
			left = calmRounds
		}
	}
}

// transfer is one that a round has decided on.
type transfer struct {
	*replica.Replica
	to uint64
	// urgent ones are for a node that sheds its leaderships, or an operator's.
	urgent, shedding bool
}

// round hands over what is due and returns when it is done.
func (h *Balancer) round(ctx context.Context) (t tally) {
	h.mu.Lock()
	defer h.mu.Unlock()
	v := h.Store.View()
	if v.Source == cluster.SourceNone {
		return t
	}
	h.forgetAttempts(time.Now())
	due, t := h.decide(v, time.Now())
	var (
		wg    sync.WaitGroup
		mu    sync.Mutex
		slots = make(chan struct{}, handoversAtOnce)
		pace  = time.NewTicker(handoverSpacing)
	)
	defer pace.Stop()
	for i, d := range due {
		if ctx.Err() != nil {
			mu.Lock() // earlier ones may still be under way
			t.left += len(due) - i
			mu.Unlock()
			break
		}
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			ok := h.transfer(d)
			mu.Lock()
			defer mu.Unlock()
			h.noteLocked(d.RaftGroup, ok, d.urgent, time.Now())
			if ok {
				t.moved++
			} else {
				t.left++
			}
		})
		select {
		case <-pace.C:
		case <-ctx.Done():
		}
	}
	wg.Wait()
	return t
}

func (h *Balancer) transfer(d transfer) (ok bool) {
	began := time.Now()
	h.Liveness.NoteLoss() // clients that ask for the leader meanwhile wait for the next one
	err := d.Group().Transfer(d.to)
	node, _ := h.Peers.NodeOf(d.to)
	facts := d.RaftGroup.LogAttrs("to", node, "for", time.Since(began).Round(time.Millisecond))
	if err != nil {
		h.Logger.Info("leadership transfer failed, retrying", append(facts, "err", err)...)
		return false
	}
	if d.shedding {
		h.Logger.Debug("leadership transferred", facts...)
	} else {
		h.Logger.Info("leadership transferred to the preferred leader", facts...)
	}
	return true
}

// noteLocked decides when the partition may be tried again. A leadership that
// was handed over and came back is one that was not: it must not swing.
func (h *Balancer) noteLocked(id cluster.RaftGroupID, ok, urgent bool, now time.Time) {
	a := h.retry[id]
	if a.expired(now) {
		a.count = 0
	}
	first, most := steady, maxRetry
	if urgent {
		first, most = urgentRetry, maxUrgentRetry
	}
	a.at, a.again = now, now.Add(min(first<<min(a.count, 16), most))
	a.count++
	if ok && urgent {
		a = attempts{}
	}
	h.retry[id] = a
}

// forgetAttempts drops the backoff of raft groups without a recent transfer, which include deleted ones.
func (h *Balancer) forgetAttempts(now time.Time) {
	maps.DeleteFunc(h.retry, func(_ cluster.RaftGroupID, a attempts) bool { return a.expired(now) })
}

func (a attempts) expired(now time.Time) bool { return now.Sub(a.at) > 2*maxRetry }

// decide finds the transfers that are due. What it knows of partitions that are
// led elsewhere by now is forgotten.
func (h *Balancer) decide(v *cluster.View, now time.Time) (due []transfer, t tally) {
	excluded, handicaps := len(h.Exclusions(v)) > 0, h.findHandicaps()
	asked := transfersAsked(v)
	automatic, _ := h.Replicas.Configs(v).Broker(config.AutoLeaderRebalance)
	paused := v.Rebalance.Paused || !config.Bool(automatic.Value)
	takes := make(map[int32]bool)
	for _, node := range h.Peers.Peers() {
		takes[node] = h.takesLeaderships(v, node)
	}
	since := make(map[uint64]time.Time)
	for _, o := range h.Replicas.Replicas() {
		g, id := o.Group(), o.RaftGroup
		if !g.Status().Leading {
			continue
		}
		shedding := excluded || handicaps.yields(o.ID) && !asked[id]
		placed, _ := v.RaftGroup(id)
		assigned := placed.Replicas
		if !shedding && (len(assigned) == 0 || assigned[0].ID == g.Replica()) {
			continue
		}
		order := replica.ReplicaIDs(assigned)
		inSync := g.InSync(inSyncNow, nil)
		c := candidacy{self: g.Replica(), order: order, shedding: shedding, now: now}
		// The preferred leader may have given up because it could not send that snapshot.
		c.settled = v.Frozen != "" || (paused || g.SendsSnapshot()) && !asked[id]
		c.voters, _ = g.Members()
		anyNode := asked[id] // an operator's transfer must end, though the leadership will not stay
		c.fit = func(replica uint64) bool {
			node, ok := h.Peers.NodeOf(replica)
			return ok && takes[node] && slices.Contains(inSync, replica) && (anyNode || handicaps.suits(o.ID, replica, node))
		}
		for _, r := range order {
			if c.fit(r) {
				since[r] = now
				if was, ok := h.since[r]; ok {
					since[r] = was
				}
			}
		}
		c.since = func(replica uint64) time.Time {
			if asked[id] {
				return time.Time{} // whoever asks does not mean later
			}
			return since[replica]
		}
		c.returnDelay = func(replica uint64) time.Duration {
			node, _ := h.Peers.NodeOf(replica)
			if up := now.Sub(h.Host.Net().Restarted(node)); !asked[id] && up < h.LeaderReturnDelay {
				return h.LeaderReturnDelay - up
			}
			return 0
		}
		c.defeated = func(replica uint64) (lately, early bool) {
			node, _ := h.Peers.NodeOf(replica)
			return h.Host.Defeated(node)
		}
		to, urgent := c.target(), shedding || asked[id]
		if to == 0 && excluded { // a handicapped leader is better than this one
			anyNode = true
			to = c.target()
		}
		_, early := c.defeated(to)
		wait := h.retry[o.RaftGroup].again.Sub(now)
		switch {
		case to == 0:
			t.alone++
			if slices.ContainsFunc(c.voters, func(r uint64) bool { node, ok := h.Peers.NodeOf(r); return ok && takes[node] }) {
				t.late++
			}
		case early: // it has just failed to take over: a node that stops does not wait long for it
			t.alone++
			t.late++
		case wait <= 0, urgent && wait > maxUrgentRetry: // put off for order's sake
			due = append(due, transfer{o, to, urgent, shedding})
		default:
			t.left++
		}
	}
	h.since = since
	return due, t
}

// transfersAsked returns the raft groups that have a running transfer operation.
func transfersAsked(v *cluster.View) map[cluster.RaftGroupID]bool {
	asked := make(map[cluster.RaftGroupID]bool)
	for _, op := range v.Ops {
		if op.Kind == cluster.OpTransfer && op.State == cluster.OpRunning {
			asked[op.RaftGroup(v)] = true
		}
	}
	return asked
}
