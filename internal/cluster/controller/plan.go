package controller

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/invariants"
	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
)

// Change is a decision of the winner.
type Change = cluster.Change

// Options of the winner.
type Options struct {
	RebuildDelay time.Duration // until the replicas of a node that is away are rebuilt; negative: never
	Moves        int           // replicas that move at a time
	Rate         int64         // bytes a second that a node takes for moves, for estimates; -1: no limit
	ScaleMoves   bool          // Moves is a minimum, and the limit grows with the cluster
	AdaptiveRate bool          // Rate is a minimum
	// ShardsPerNode is how many shards each node leads before new partitions share them; 0: none are made.
	// It gets more where one keeps a core busy, or where racks differ in size.
	ShardsPerNode int
	// SystemTopics tells how many replicas topics of the system shall have at least.
	SystemTopics func(*cluster.View) map[string]int
	// Met returns the last registration of each node, also of those that are away. It may be nil.
	Met func() []cluster.Node
	// StopObstacles returns what depends on a node right now. It may be nil.
	StopObstacles func(node int32) []health.Obstacle
	Board         *jobs.Board
	// Purged reports whether a tiered topic's objects are gone for good. If it is nil, such tombstones stay.
	Purged func(topicID string, t cluster.Tombstone) bool
	// Time returns Facts.Reached and Facts.ClusterNow. It may be nil.
	Time func() (reached, now time.Time)
}

// Facts are what Plan needs to know besides the view.
type Facts struct {
	Options
	Now time.Time
	// Reached and ClusterNow are the bounds of the cluster's time, for the times that etcd stores. Default: Now.
	Reached, ClusterNow time.Time
	// Away is since when nodes that hold replicas have not been registered, as
	// far as this winner has seen.
	Away map[int32]time.Time
	// Written is when this winner last wrote an operation, by its id.
	Written map[string]time.Time
	// Created is when this controller created its most recent shards.
	Created map[cluster.RaftGroupID]time.Time
	// Replicas is what Options.SystemTopics tells for the view.
	Replicas map[string]int
	// Unsettled keeps the balancer waiting (patience.go).
	Unsettled bool
	// Young are the shards that have had their placement for less than mergeDelay.
	Young map[int32]bool

	index     *index // from the last plan; nil: this one visits all partitions
	baselines baselines
}

func (f Facts) reached() time.Time    { return cmp.Or(f.Reached, f.Now) }
func (f Facts) clusterNow() time.Time { return cmp.Or(f.ClusterNow, f.Now) }

// Plan returns what is to be done in this view, in a fixed order.
func Plan(view *cluster.View, facts Facts) []Change {
	changes, _ := plan(view, facts)
	return changes
}

// plan is Plan. balanced says that the balancer could run, and has nothing left to do.
func plan(view *cluster.View, facts Facts) (changes []Change, balanced bool) {
	if view.Meta == nil {
		return nil, false
	}
	if invariants.Enabled {
		return checkedPlan(view, facts)
	}
	return runPlanners(view, facts)
}

func runPlanners(view *cluster.View, facts Facts) (changes []Change, balanced bool) {
	w := newWorld(view, facts)
	w.ids = newIDs(w)
	for _, planner := range []func(*world){remove, followSplits, retireAbandoned, reincarnate, operate, place, retireShards, followPauses, evacuate, splitLarge, enlarge, followSize, raiseProvisional, raiseRecovered, followShards, reportShortage} {
		planner(w)
	}
	before := len(w.changes)
	balance(w)
	balanceLeaders(w)
	if balanced = w.calm() && w.moving == 0 && len(w.changes) == before; balanced && !w.hasOutage() {
		mergeSurplus(w)
	}
	return w.changes, balanced
}

// idSource gives out replica ids, to be reserved by the changes that use them.
type idSource struct {
	next     uint64
	revision int64
}

func newIDs(w *world) *idSource {
	next := uint64(max(w.view.ReplicaIDs.Next, 1))
	w.eachPlacement(func(a *cluster.Placement) {
		for _, rs := range [...][]cluster.Replica{a.Replicas, a.Initial, a.Former} {
			for _, r := range rs {
				next = max(next, r.ID+1)
			}
		}
	})
	return &idSource{next: next, revision: w.view.ReplicaIDs.ModRevision}
}

func (i *idSource) take() uint64 {
	i.next++
	return i.next - 1
}

// remove deletes the assignments and shards that a tombstone names.
func remove(w *world) {
	for _, p := range w.partitions {
		if w.isDeleted(p) && !w.view.IsBroken(p.tp) {
			w.changes = append(w.changes, Change{Kind: cluster.Remove, TP: p.tp, Revision: p.ModRevision, Reason: "topic deleted"})
		}
	}
	for _, g := range w.shards {
		if w.view.IsDeleted(g.ID) && !w.view.IsInvalid(g.ID) {
			w.changes = append(w.changes, g.change(cluster.RemoveShard, "it was retired"))
			w.pending = true // it still counts in the nodes' totals
		}
	}
}

// reincarnate replaces one replica of each raft group if its node came back with an empty disk, or has
// already removed it.
func reincarnate(w *world) {
	for _, g := range w.groups {
		if g.touched {
			continue
		}
		wiped, healthy := -1, 0
		for i, n := range g.nodes {
			switch {
			case w.live(g.Replicas[i]):
				healthy++
			case n.up && wiped < 0:
				wiped = i
			}
		}
		if wiped < 0 {
			continue
		}
		n, of := g.nodes[wiped], len(g.Replicas)
		why := fmt.Sprintf("the disk of node %d was wiped", n.id)
		freed := slices.Contains(n.freed, g.Replicas[wiped].ID)
		if freed {
			why = fmt.Sprintf("node %d has removed replica %d", n.id, g.Replicas[wiped].ID)
		}
		// A raft group with a leader is somewhere between its former and its new replicas, so a
		// majority of either set is enough.
		if g.leader != nil && 2*healthy <= of {
			of, healthy = len(g.voters()), w.lives(g.voters())
		}
		// A freed replica is no member: with a leader there is a majority without it.
		if majority := of/2 + 1; healthy < majority && !(freed && g.leader != nil) {
			w.blockedGroup(g, fmt.Sprintf(
				"%s and only %d of %d replicas are left on live nodes, %d are needed to replace it; bring the others back",
				why, healthy, of, majority))
			g.touched = true
			continue
		}
		late := !g.settled() // a change waits for it
		if !late && w.facts.Moves > 0 && w.budget <= 0 {
			continue
		}
		// Growth is no obstacle here: the node only gets back what it had.
		if !late && !n.disk.fitsToday(g.footprint()) {
			w.noteMisfit(g, []*node{n})
			w.rehome(g, wiped, why+", the node has no room any more")
			continue
		}
		replicas := slices.Clone(g.Replicas)
		replicas[wiped] = cluster.Replica{Node: n.id, Incarnation: n.incarnation}
		w.replace(g, replicas, why)
		if !late {
			w.budget--
		}
	}
}

// TombstoneLife is how long a tombstone stays after its topic's deletion, so
// that a node which was away learns of it.
const TombstoneLife = 7 * 24 * time.Hour

// Forget returns the removal of tombstones that are older than TombstoneLife
// and whose assignments are gone. It is apart from Plan because it needs the
// time.
func Forget(view *cluster.View, now time.Time) (changes []Change) {
	expired := false
	for _, t := range view.Deleted {
		expired = expired || now.Sub(t.Deleted) > TombstoneLife
	}
	if !expired {
		return nil
	}
	used := map[string]bool{}
	for _, g := range view.Shards {
		used[g.ID.Ref().TombstoneID] = true
	}
	for _, id := range slices.Sorted(maps.Keys(view.Deleted)) {
		t := view.Deleted[id]
		if !used[id] && !view.Assignments.HasTopic(id) && now.Sub(t.Deleted) > TombstoneLife {
			changes = append(changes, Change{Kind: cluster.Forget, TopicID: id, Revision: t.ModRevision,
				Reason: t.Subject(id) + " was deleted long ago"})
		}
	}
	return changes
}
