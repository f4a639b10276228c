package controller

import (
	"fmt"
	"slices"
)

// followPauses ends the moves that their nodes have paused for lack of room, because a raft group that is moving
// gets no other repair. A move is taken back if the former replicas are all in sync, and is planned again when there
// is room. Otherwise it goes to another node, or stays paused. So does an operator's move, until a repair needs it.
func followPauses(w *world) {
	if !slices.ContainsFunc(w.order, func(n *node) bool { return len(n.paused) > 0 }) {
		return
	}
	requested := w.inUse()
	for _, g := range w.groups {
		index := g.firstPaused()
		changeable := !g.touched && g.leader != nil && g.seen
		if index < 0 || !changeable || w.fit(g, g.Replicas[index]) {
			continue
		}
		needsRepair := slices.ContainsFunc(g.nodes, func(n *node) bool { return w.mustLeave(n) != "" })
		if requested[g] && !needsRepair {
			continue
		}
		reason := fmt.Sprintf("node %d has no room for the new replica any more", g.nodes[index].id)
		if len(g.Former) <= len(g.Replicas) && w.fits(g, g.Former) == len(g.Former) {
			w.replace(g, slices.Clone(g.Former), reason)
		} else {
			w.rehome(g, index, reason)
		}
	}
}
