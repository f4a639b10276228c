package controller

import (
	"cmp"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// shortageOn returns the shortage of the raft group's replica on a node.
func (g *raftGroup) shortageOn(n *node) shortage { return shortageOn(n, g.weight(), g.footprint()) }

// shortageOnWiped is shortageOn for a node that only gets back what it had, and so needs no room for growth.
func (g *raftGroup) shortageOnWiped(n *node) shortage {
	return shortageOn(n, g.weight(), footprint{bytes: g.bytes})
}

// findShortages tries out all the moves that are due, regardless of the budget. It returns what would be left, by the
// node that it is to be taken from. Replicas that lack a node for other reasons than space do not count.
func (w *world) findShortages() map[*node]shortage {
	disks := make([]disk, len(w.order))
	leaving := map[*node]bool{}
	for i, n := range w.order {
		disks[i] = n.disk
		if w.mustLeave(n) != "" {
			leaving[n] = true
		}
	}
	found := map[*node]shortage{}
	note := func(from *node, s shortage) {
		if s.partitions > 0 {
			s.add(found[from])
			found[from] = s
		}
	}
	for _, g := range w.groups {
		rehome := rehoming{world: w, group: g, taken: slices.Clip(g.nodes)}
		for i, n := range g.nodes {
			switch {
			case g.leader == nil || g.drops(g.Replicas[i]):
			case g.isPaused(i) && hasNode(g.Former, n.id):
				note(n, g.shortageOnWiped(n))
			case g.isPaused(i):
				note(w.giverOf(g, n), g.shortageOn(n))
			case leaving[n]:
				note(n, rehome.try())
			case n.up && !n.has(g.Replicas[i]) && !n.disk.fitsToday(g.footprint()):
				note(n, rehome.tryWiped(n))
			case n.up && !n.has(g.Replicas[i]):
				n.disk.used = n.disk.used.plus(g.footprint())
			}
		}
	}
	for i, n := range w.order {
		n.disk = disks[i]
	}
	return found
}

// giverOf returns the node that a moving raft group leaves, or else other.
func (w *world) giverOf(g *raftGroup, other *node) *node {
	for _, r := range g.Former {
		if n := w.nodes[r.Node]; n != nil && !g.Has(r.ID) {
			return n
		}
	}
	return other
}

// candidatesFor returns the nodes that could take another replica of a raft group if their disks had room. Those
// that are taken have one already, or get one.
func (w *world) candidatesFor(taken []*node) (all []*node) {
	for _, n := range w.order {
		onlyFull := n.up && n.wish == "" && n.state == cluster.StateFull
		available := n.takes() || onlyFull
		if available && n.vacancies() > 0 && !slices.Contains(taken, n) {
			all = append(all, n)
		}
	}
	return all
}

func roomiest(nodes []*node) *node {
	return slices.MaxFunc(nodes, func(a, b *node) int { return cmp.Compare(a.disk.spare(), b.disk.spare()) })
}

// rehoming tries out new nodes for the replicas of one raft group.
type rehoming struct {
	*world
	group *raftGroup
	taken []*node
}

// try adds one more replica to the disks, whole or partition by partition. It returns what does not fit.
func (r *rehoming) try() shortage {
	g := r.group
	candidates := r.candidatesFor(r.taken)
	if len(candidates) == 0 {
		return shortage{}
	}
	if home := r.tryPlace(candidates, g.footprint()); home != nil {
		r.taken = append(r.taken, home)
		return shortage{}
	}
	home := roomiest(candidates)
	r.taken = append(r.taken, home)
	var left []*partition
	for _, p := range bySize(g) {
		if r.tryPlace(candidates, g.footprintOf(p)) == nil {
			left = append(left, p)
		}
	}
	return shortageOn(home, len(left), g.footprintOf(left...))
}

// tryWiped is try for a replica that its own node has no room for any more.
func (r *rehoming) tryWiped(n *node) shortage {
	if len(r.candidatesFor(r.taken)) == 0 {
		return r.group.shortageOnWiped(n)
	}
	return r.try()
}

// tryPlace adds a footprint to the disk with the most room, and returns its node, or nil if none accepts it.
func (w *world) tryPlace(candidates []*node, f footprint) *node {
	var best *node
	for _, n := range candidates {
		suits := n.takes() && w.accepts(n, 1, f)
		if suits && (best == nil || n.disk.spare() > best.disk.spare()) {
			best = n
		}
	}
	if best != nil {
		best.disk.used = best.disk.used.plus(f)
	}
	return best
}

// noteUnraised notes the further replicas that a raft group finds no nodes for, if space is the reason.
func (w *world) noteUnraised(g *raftGroup, taken []*node, missing int) {
	if g.unraised {
		return
	}
	short := slices.DeleteFunc(w.candidatesFor(taken), func(n *node) bool { return n.disk.fits(g.footprint()) })
	for range min(missing, len(short)) {
		home := roomiest(short)
		short = slices.DeleteFunc(short, func(n *node) bool { return n == home })
		g.unraised = true
		w.unraised.add(g.shortageOn(home))
	}
}

// reportShortage reports how much space is missing for all the replicas that are due.
func reportShortage(w *world) {
	var total shortage
	total.add(w.unraised)
	for _, s := range w.findShortages() {
		total.add(s)
	}
	if total.partitions > 0 {
		whole := cluster.TopicPartition{Partition: -1}
		w.reportOnce(Change{Kind: cluster.Blocked, TP: whole, Reason: total.String(), LacksRoom: total.partitions})
	}
}
