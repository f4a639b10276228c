package controller

import (
	"fmt"
	"slices"
)

// moveUnopened moves the replicas that are out of sync on a node with more replicas than it can open.
// They would never catch up there, and the rest of the balancer moves only raft groups that are in sync.
func (w *world) moveUnopened() {
	defer w.splitToFit()
	for _, n := range w.order {
		for _, g := range w.groups {
			if !n.up || n.opens(0) || w.budget <= 0 {
				break
			}
			if i := slices.Index(g.nodes, n); i >= 0 && !g.touched && !g.pinned && g.settled() && !w.fit(g, g.Replicas[i]) {
				w.rehome(g, i, fmt.Sprintf("node %d has more replicas than it can open", n.id))
			}
		}
	}
}
