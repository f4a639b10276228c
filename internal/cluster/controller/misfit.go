package controller

import "slices"

// misfit is a shard that needs a new replica, but has more partitions than any node's --max-replicas
// allows.
type misfit struct {
	shard *raftGroup
	fit   int // how many of its partitions a node has room for
}

// destination returns the best node for a replica that a raft group needs, or nil. It notes a misfit.
func (w *world) destination(g *raftGroup, taken []*node, here []int) *node {
	to := w.best(taken, here, g.weight(), g.bytes)
	if to == nil && g.settled() {
		if some := w.best(taken, here, 1, g.bytes); some != nil {
			w.misfit = misfit{g, some.vacancies()}
		}
	}
	return to
}

// splitToFit splits off the part of a misfit that cannot move. Older shards move first, so that part
// does not take the room. It waits for other moves and splits, which may need the same room.
func (w *world) splitToFit() {
	if g := w.misfit.shard; g != nil && w.budget == w.facts.Moves && !slices.ContainsFunc(w.shards, func(g *raftGroup) bool { return g.inSplit }) {
		w.split(g, g.partitions[w.misfit.fit:], "no node has room for all of them")
	}
}
