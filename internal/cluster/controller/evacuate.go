package controller

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// evacuate replaces the replicas on nodes that are decommissioned or have been down for too long. Lost
// replicas come first, starting with the raft groups that have the fewest left.
func evacuate(w *world) {
	defer w.splitToFit()
	if !w.findLeaving() {
		return
	}
	type task struct {
		g     *raftGroup
		index int
		live  int
	}
	var tasks []task
	for _, g := range w.groups {
		// One that a change waits for goes first: the others wait for the change.
		index := slices.IndexFunc(g.Replicas, func(r cluster.Replica) bool {
			n := w.nodes[r.Node]
			return n.leaving != "" && n.away && !hasID(g.voters(), r.ID)
		})
		if index < 0 {
			index = slices.IndexFunc(g.nodes, func(n *node) bool { return n.leaving != "" && n.away })
		}
		if index < 0 {
			index = slices.IndexFunc(g.nodes, func(n *node) bool { return n.leaving != "" })
		}
		if index < 0 {
			continue
		}
		if g.touched {
			w.pending = true
			continue
		}
		live := len(g.nodes) + 1
		if g.nodes[index].away {
			live = w.fits(g, g.Replicas)
		}
		tasks = append(tasks, task{g, index, live})
	}
	slices.SortStableFunc(tasks, func(a, b task) int { return cmp.Compare(a.live, b.live) })
	for _, t := range tasks {
		// A repair that is blocked may stay so for as long as the node is down.
		if w.rehome(t.g, t.index, t.g.nodes[t.index].leaving); !t.g.blocked || !t.g.nodes[t.index].away {
			w.pending = true
		}
	}
}

// findLeaving marks the nodes whose replicas must move, and reports whether there are any. If most
// nodes are down at once it reports none, because etcd or the network is the likelier cause.
func (w *world) findLeaving() (some bool) {
	holders, away := 0, 0
	for _, n := range w.order {
		if n.replicas == 0 {
			continue
		}
		holders++
		if !n.up {
			away++
		}
		n.leaving = w.mustLeave(n)
		if n.leaving != "" {
			n.away, some = !n.up, true
		}
	}
	if 2*away > holders {
		w.pending = true
		w.blocked(cluster.TopicPartition{Partition: -1}, fmt.Sprintf(
			"%d of the %d nodes that hold replicas are down at once: nothing is rebuilt until most of them are back", away, holders))
		return false
	}
	return some
}

// mustLeave returns why a node's replicas have to move, or "".
func (w *world) mustLeave(n *node) string {
	if n.wish == cluster.WishDecommissioned {
		return fmt.Sprintf("node %d is decommissioned", n.id)
	}
	since, known := w.awaySince(n)
	if known && w.facts.RebuildDelay >= 0 && w.facts.Now.Sub(since) >= w.facts.RebuildDelay {
		return fmt.Sprintf("node %d has been down for %s", n.id, w.facts.RebuildDelay)
	}
	return ""
}

// rehome moves one replica off its node. A raft group first completes its current change, unless
// that change waits for this very replica.
func (w *world) rehome(g *raftGroup, index int, reason string) {
	from, lost := g.nodes[index], g.Replicas[index]
	late := !g.settled()
	if why := w.unsafe(g, g.Replicas); g.leader == nil && why != "" {
		w.blockedGroup(g, reason+", and "+why)
		return
	}
	if late && (g.leader == nil || !g.seen || len(g.Former) == 0 || hasID(g.Former, lost.ID)) {
		return
	}
	w.here = append(w.here[:0], make([]int, w.racks)...)
	for i, n := range g.nodes {
		if i != index {
			w.here[n.rack.index]++
		}
	}
	taken := g.nodes
	if late {
		for _, r := range g.Former { // they go only when the change is done
			taken = append(taken, w.nodes[r.Node])
		}
	}
	next, to := w.stays(g, lost)
	if to == nil {
		if to = w.destination(g, taken, w.here); to == nil {
			why := fmt.Sprintf("%d replicas need as many ready nodes, there are %d", len(g.nodes), len(w.takers))
			if len(w.takers) >= len(g.nodes) {
				why = "every ready node already has a replica of the partition, is still removing one, or has no room for one"
			}
			w.blockedGroup(g, fmt.Sprintf("%s, and its replicas have nowhere to go: %s", reason, why))
			return
		}
		next = cluster.Replica{Node: to.id, Incarnation: to.incarnation}
	}
	replicas := slices.Clone(g.Replicas)
	replicas[index] = next
	if why := w.unsafe(g, replicas); why != "" {
		w.blockedGroup(g, reason+", and "+why)
		return
	}
	if !late {
		places := &w.budget
		if from.away && w.kept > 0 { // what is lost waits for no operation
			places = &w.kept
		}
		if *places <= 0 {
			return
		}
		*places--
	}
	w.lead(g, replicas, index)
	w.replace(g, replicas, reason)
}

// stays returns a former replica, and its node, that can remain in place of a new one that was lost
// before it caught up. The former replica still has the data.
func (w *world) stays(g *raftGroup, lost cluster.Replica) (cluster.Replica, *node) {
	if !g.settled() && !w.fit(g, lost) {
		for _, r := range g.Former {
			if n := w.nodes[r.Node]; !hasNode(g.Replicas, r.Node) && w.live(r) && n.wish == "" {
				return r, n
			}
		}
	}
	return cluster.Replica{}, nil
}

// lead picks another preferred leader if the first replica is being replaced, because its replacement
// cannot lead until it has caught up.
func (w *world) lead(g *raftGroup, replicas []cluster.Replica, index int) {
	if index > 0 {
		return
	}
	best := 0
	for i := 1; i < len(replicas); i++ {
		if n := g.nodes[i]; n.takes() && (best == 0 || n.leads < g.nodes[best].leads) {
			best = i
		}
	}
	replicas[0], replicas[best] = replicas[best], replicas[0]
}
