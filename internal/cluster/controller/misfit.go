package controller

import (
	"cmp"
	"slices"
)

// misfit is a shard that needs a new replica, but is too large for any node's --max-replicas or disk.
type misfit struct {
	shard *raftGroup
	rest  []*partition // without these, a node has room for it
}

// destination returns the best node for a replica that a raft group needs, or nil. It notes a misfit.
func (w *world) destination(g *raftGroup, taken []*node, here []int) *node {
	to := w.best(taken, here, g.weight(), g.bytes)
	if to == nil && g.settled() && len(g.partitions) > 1 {
		bySize := slices.SortedStableFunc(slices.Values(g.partitions), func(a, b *partition) int { return cmp.Compare(a.bytes, b.bytes) })
		if some := cmp.Or(w.best(taken, here, 1, g.bytes), w.best(taken, here, 1, bySize[0].bytes)); some != nil {
			w.misfit = misfit{g, bySize[min(some.fitting(bySize), len(bySize)-1):]}
		}
	}
	return to
}

// fitting returns how many of the first partitions a node should take. They get only half of its free space,
// unless the first needs more, so that the rest of the shard goes elsewhere before this disk is full.
func (n *node) fitting(partitions []*partition) int {
	var bytes int64
	for i, p := range partitions {
		if bytes += p.bytes; !n.holds(i+1, bytes) || i > 0 && p.bytes > 0 && bytes > n.room/2 {
			return i
		}
	}
	return len(partitions)
}

// splitToFit splits off the part of a misfit that cannot move. Older shards move first, so that part
// does not take the room. It waits for other moves and splits, which may need the same room.
func (w *world) splitToFit() {
	if g := w.misfit.shard; g != nil && w.budget == w.facts.Moves && !slices.ContainsFunc(w.shards, func(g *raftGroup) bool { return g.inSplit }) {
		w.split(g, w.misfit.rest, "no node has room for all of them")
	}
}
