package controller

import (
	"cmp"
	"slices"
)

// smallestPiece bounds how often a shard is split to fit: a piece has one in so many of its partitions or bytes.
const smallestPiece = 16

// misfit is a shard that needs a new replica, but is too large for any node's --max-replicas or disk.
type misfit struct {
	shard *raftGroup
	rest  []*partition // without these, a node has room for it
}

// destination returns the best node for a replica that a raft group needs, or nil. It notes a misfit.
func (w *world) destination(g *raftGroup, taken []*node, here []int) *node {
	if to := w.best(taken, here, g.weight(), g.footprint()); to != nil {
		return to
	}
	others := slices.DeleteFunc(slices.Clone(w.takers), func(n *node) bool { return slices.Contains(taken, n) })
	for _, n := range others {
		if w.accepts(n, g.weight(), g.footprint()) {
			return n
		}
	}
	w.noteMisfit(g, others)
	return nil
}

// noteMisfit finds the largest piece of a shard that one of some nodes accepts, if that is worth a split.
func (w *world) noteMisfit(g *raftGroup, nodes []*node) {
	if !g.settled() || len(g.partitions) < 2 {
		return
	}
	partitions := bySize(g)
	most := 0
	for _, n := range nodes {
		accepts := func(count int, f footprint) bool { return w.accepts(n, count, f) }
		most = max(most, longestPrefix(partitions, accepts))
	}
	most = min(most, len(partitions)-1)
	manyPartitions := smallestPiece*most >= len(partitions)
	manyBytes := smallestPiece*g.footprintOf(partitions[:most]...).bytes > g.bytes
	if manyPartitions || manyBytes {
		w.misfit = misfit{shard: g, rest: partitions[most:]}
	}
}

// bySize returns a raft group's partitions, the smallest first.
func bySize(g *raftGroup) []*partition {
	return slices.SortedStableFunc(slices.Values(g.partitions), func(a, b *partition) int {
		return cmp.Compare(g.footprintOf(a).planned(), g.footprintOf(b).planned())
	})
}

// fitting returns how many of a shard's first partitions the node holds.
func (n *node) fitting(partitions []*partition) int { return longestPrefix(partitions, n.holds) }

// longestPrefix returns how many of a shard's first partitions fit. Several must fit with a margin, or they would
// have to be split again after the next report.
func longestPrefix(partitions []*partition, fits func(count int, f footprint) bool) int {
	var sum footprint
	for i, p := range partitions {
		sum = sum.plus(p.group.footprintOf(p))
		withMargin := sum
		if i > 0 {
			withMargin.bytes += sum.bytes / 16
		}
		if !fits(i+1, withMargin) {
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
