package controller

import (
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// live reports whether a replica's node is registered with the disk that holds it, and has not removed
// it.
func (w *world) live(r cluster.Replica) bool {
	n := w.nodes[r.Node]
	return n != nil && n.has(r)
}

func (w *world) lives(rs []cluster.Replica) (n int) {
	for _, r := range rs {
		if w.live(r) {
			n++
		}
	}
	return n
}

// fit says that a replica is live and in sync.
func (w *world) fit(g *raftGroup, r cluster.Replica) bool {
	return w.live(r) && !slices.Contains(g.status.Lagging, r.Node)
}

func (w *world) fits(g *raftGroup, rs []cluster.Replica) (n int) {
	for _, r := range rs {
		if w.fit(g, r) {
			n++
		}
	}
	return n
}

// whole reports whether a raft group is settled, with all replicas live and in sync.
func (w *world) whole(g *raftGroup) bool {
	return g.settled() && !g.status.Stopped && w.fits(g, g.Replicas) == len(g.Replicas)
}

// unsafe returns why a raft group cannot change its replicas to want, or "". The leader adds the new
// replicas, waits until they have caught up, and then removes the others in any order. So a majority
// must be live and in sync among the current voters, and also among want together with the dead
// replicas that wait for removal. A new replica counts if its node is live, because it does not vote
// before it is in sync.
func (w *world) unsafe(g *raftGroup, want []cluster.Replica) string {
	old := g.voters()
	if n := w.fits(g, old); 2*n <= len(old) {
		return fmt.Sprintf("only %d of its %d replicas are live and in sync, %d are needed to change them; bring the others back",
			n, len(old), len(old)/2+1)
	}
	fit, of := 0, len(want)
	for _, r := range want {
		if hasID(old, r.ID) && w.fit(g, r) || !hasID(old, r.ID) && w.live(r) {
			fit++
		}
	}
	for _, r := range old {
		if !hasID(want, r.ID) && !w.live(r) {
			of++
		}
	}
	if 2*fit <= of {
		return fmt.Sprintf("only %d of its %d new replicas would be live and in sync", fit, len(want))
	}
	return ""
}
