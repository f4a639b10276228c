package controller

import (
	"slices"
	"time"
)

// restartGrace is how long a node that is down stops the balancer. After that it balances racks and replica
// counts, with the raft groups that have all their replicas in sync. The rest waits for the node.
const restartGrace = 5 * time.Minute

// missing reports whether a node is down and holds replicas.
func (n *node) missing() bool { return !n.up && n.replicas > 0 }

func (w *world) hasOutage() bool { return slices.ContainsFunc(w.order, (*node).missing) }

// mayBeRestarting reports whether a node has been missing for less than restartGrace.
func (w *world) mayBeRestarting(n *node) bool {
	since, known := w.awaySince(n)
	return n.missing() && (!known || w.facts.Now.Sub(since) < restartGrace)
}

// lastingMoves returns a test for moves that need not be undone when the missing nodes return: neither node
// may pass the average that the cluster will have then.
func (w *world) lastingMoves() func(from, to *node, weight int) bool {
	sum, nodes := 0, 0
	for _, n := range w.order {
		if n.missing() && n.leaving == "" {
			sum, nodes = sum+n.replicas, nodes+1
		}
	}
	if nodes == 0 {
		return func(_, _ *node, _ int) bool { return true }
	}
	for _, n := range w.takers {
		sum, nodes = sum+n.replicas, nodes+1
	}
	return func(from, to *node, weight int) bool {
		return from.replicas-weight >= sum/nodes && to.replicas+weight <= (sum+nodes-1)/nodes
	}
}

// reserveForRebuild keeps the balancer from using what a rebuild of the missing nodes may need: half of the
// moves, and room for their replicas. Each node reserves all that room, since it may be the only one that
// can take them.
func (w *world) reserveForRebuild() {
	partitions, bytes := 0, int64(0)
	w.budget -= w.facts.Moves / 2
	for _, n := range w.order {
		if n.missing() {
			partitions, bytes = partitions+n.replicas, bytes+n.bytes
		}
		if w.facts.ScaleMoves { // see noteArrival
			w.budget = min(w.budget, DefaultMoves/2-n.arriving)
		}
	}
	for _, n := range w.takers {
		n.reserved = partitions
		n.disk.used.bytes += bytes
	}
}
