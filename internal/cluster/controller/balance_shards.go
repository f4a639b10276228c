package controller

import (
	"slices"
)

// splitSlack is how far a node's replicas or leaderships may be from the average, and from
// another node's, in percent, before a shard is split for that.
const splitSlack = 10

// outliers returns a test for the nodes that are too far from the average of those that take replicas.
func (w *world) outliers(of func(*node) int) func(*node) bool {
	sum := 0
	for _, n := range w.takers {
		sum += of(n)
	}
	return func(n *node) bool {
		off := of(n)*len(w.takers) - sum
		return 100*max(off, -off) > splitSlack*sum
	}
}

// farApart reports whether evening out two nodes' loads is worth a split. Their distance from the
// average does not tell, because racks, limits and operators can keep other nodes far from it.
func farApart(high, low int) bool { return high-low >= 2 && 100*(high-low) > splitSlack*high }

// spare is how many replicas can go from one node to another without either passing the average,
// after which some would have to be moved a second time.
func (b *balancer) spare(from, to *node) int {
	gap := from.replicas - to.replicas
	if b.pairwise && farApart(from.replicas, to.replicas) {
		return gap / 2
	}
	sum, n := 0, len(b.takers)
	for _, taker := range b.takers {
		sum += taker.replicas
	}
	return min(from.replicas-sum/n, (sum+n-1)/n-to.replicas, gap-1)
}

// detachable returns the partitions that the balancer may split off a shard, as long as one stays.
// It never merges them with pinned ones again.
func (w *world) detachable(g *raftGroup) []*partition {
	switch {
	case len(g.partitions) < 2 || g.touched || g.pinnedWhole || !w.whole(g):
		return nil
	case !g.pinned:
		return g.partitions
	}
	return slices.DeleteFunc(slices.Clone(g.partitions), func(p *partition) bool { return w.pinned[p] })
}

// levelShards plans one split or move when no whole shard brings two nodes closer to the average.
func (b *balancer) levelShards() {
	if len(b.shards) == 0 || b.splitToLevel() {
		return
	}
	if b.pairwise = true; !b.level() {
		b.splitToLevel()
	}
}

// splitToLevel splits off as many partitions as level needs to move, if no whole shard is small
// enough. It reports whether it found any.
func (b *balancer) splitToLevel() bool {
	off := b.outliers(func(n *node) int { return n.replicas })
	takers := slices.Clone(b.takers)
	slices.SortStableFunc(takers, byReplicas)
	for _, from := range b.givers(byReplicas) {
		want := func(to *node, _ int64, _ int) bool {
			return farApart(from.replicas, to.replicas) && (off(from) || off(to)) && b.spare(from, to) > 0
		}
		racks := b.byRack(from, takers, want)
		if len(racks) == 0 {
			continue
		}
		shards := slices.DeleteFunc(slices.Clone(b.shards), func(g *raftGroup) bool { return !slices.Contains(g.nodes, from) })
		// Those that it follows come first, because a leader that moves can unsettle the topics.
		slices.SortStableFunc(shards, func(x, y *raftGroup) int {
			return min(slices.Index(y.nodes, from), 1) - min(slices.Index(x.nodes, from), 1)
		})
		for _, g := range shards {
			free := b.detachable(g)
			if len(free) == 0 {
				continue
			}
			harmless := func(to *node) []*partition { return b.spreading().harmless(g, free, replaced(g.nodes, from, to)) }
			takesSome := func(to *node) bool { return to.fitting(harmless(to)) > 0 }
			// A node without room for a quarter of the shard is left alone, or small splits would fill its disk.
			if rank := b.reach(g, 1, max(g.bytes/4, free[0].bytes), from, racks, takers, want, takesSome); rank < len(takers) {
				some := harmless(takers[rank])
				n := min(b.spare(from, takers[rank]), takers[rank].fitting(some), len(g.partitions)-1)
				b.split(g, some[:n], "no whole shard can balance the nodes")
				return true
			}
		}
	}
	return false
}

// reorderShards gives up to room shards of several partitions another preferred leader, where
// that brings two nodes closer together.
func (w *world) reorderShards(room int) {
	for _, g := range w.shards {
		if room <= 0 || g.weight() < 2 || !w.movable(g) {
			continue
		}
		from, to := g.nodes[0], g.nodes[g.leastPreferred()]
		if from.leads-to.leads > g.weight() && w.keepsSpread(g, ledFirst(g.nodes, to)) {
			room--
			w.moveTo(g, ledFirst(g.nodes, to), "balancing leaderships")
		}
	}
}

// leastPreferred returns the index of the replica whose node could lead, and leads the least.
func (g *raftGroup) leastPreferred() (best int) {
	for i, n := range g.nodes {
		if n.wantsLeads() && n.leads < g.nodes[best].leads {
			best = i
		}
	}
	return best
}
