package controller

import (
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// shortage returns the shortage of one replica of the raft group, which one of the candidates is to take.
func (g *raftGroup) shortage(candidates ...*node) shortage {
	return newShortage(g.weight(), g.footprint(), candidates)
}

// shortageOnWiped is shortage for a node that only gets back what it had, and so needs no room for growth.
func (g *raftGroup) shortageOnWiped(n *node) shortage {
	return newShortage(g.weight(), footprint{bytes: g.bytes}, []*node{n})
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
		for i, n := range g.nodes {
			switch {
			case g.leader == nil || g.drops(g.Replicas[i]):
			case g.isPaused(i) && hasNode(g.Former, n.id):
				note(n, g.shortageOnWiped(n))
			case g.isPaused(i):
				note(w.giverOf(g, n), g.shortage(n))
			case leaving[n]:
				note(n, w.tryRehome(g))
			case n.up && !n.has(g.Replicas[i]) && !n.disk.fitsToday(g.footprint()):
				note(n, w.tryRehomeWiped(g, n))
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

// candidatesFor returns the nodes that could take another replica of a raft group if their disks had room.
func (w *world) candidatesFor(g *raftGroup) (all []*node) {
	for _, n := range w.order {
		onlyFull := n.up && n.wish == "" && n.state == cluster.StateFull
		available := n.takes() || onlyFull
		if available && n.vacancies() > 0 && !slices.Contains(g.nodes, n) {
			all = append(all, n)
		}
	}
	return all
}

// tryRehome adds one more replica of a raft group to the disks, whole or partition by partition. It returns what does
// not fit.
func (w *world) tryRehome(g *raftGroup) shortage {
	candidates := w.candidatesFor(g)
	if len(candidates) == 0 {
		return shortage{}
	}
	placedWhole := w.tryPlace(candidates, g.footprint())
	if placedWhole {
		return shortage{}
	}
	var left []*partition
	for _, p := range bySize(g) {
		placed := w.tryPlace(candidates, g.footprintOf(p))
		if !placed {
			left = append(left, p)
		}
	}
	return newShortage(len(left), g.footprintOf(left...), candidates)
}

// tryRehomeWiped is tryRehome for a replica that its own node has no room for any more.
func (w *world) tryRehomeWiped(g *raftGroup, n *node) shortage {
	if len(w.candidatesFor(g)) == 0 {
		return g.shortageOnWiped(n)
	}
	return w.tryRehome(g)
}

// tryPlace adds a footprint to the disk with the most room, if one accepts it.
func (w *world) tryPlace(candidates []*node, f footprint) bool {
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
	return best != nil
}

// noteUnraised notes a raft group that finds no node for a further replica, if space is the reason.
func (w *world) noteUnraised(g *raftGroup, taken []*node) {
	if g.unraised {
		return
	}
	short := slices.DeleteFunc(w.candidatesFor(g), func(n *node) bool { return slices.Contains(taken, n) || n.disk.fits(g.footprint()) })
	if len(short) == 0 {
		return
	}
	g.unraised = true
	w.unraised.add(g.shortage(short...))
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
