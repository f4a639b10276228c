package controller

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/storage/diskspace"
)

// shortage is what finds no room on any disk.
type shortage struct {
	partitions int
	footprint
	overplanned int64 // by how many planned bytes even the best candidate breaks the rule for room already
	logGrowth   int64 // what the write-ahead log of that candidate may still grow by
}

func (s *shortage) add(other shortage) {
	s.partitions += other.partitions
	s.footprint = s.plus(other.footprint)
	s.overplanned = max(s.overplanned, other.overplanned)
	s.logGrowth = max(s.logGrowth, other.logGrowth)
}

// spaceFor returns how much disk space makes room for so many planned bytes.
func (s shortage) spaceFor(planned int64) int64 {
	return capacityWithLog(diskspace.CapacityFor(planned), s.logGrowth)
}

// missing returns how much disk space would hold it.
func (s shortage) missing() int64 { return s.spaceFor(s.planned()) }

func (s shortage) String() string {
	uses := "replicas and their expected growth"
	if s.logGrowth > 0 {
		uses = "replicas, their expected growth and that of the write-ahead log"
	}
	text := fmt.Sprintf("about %s of disk space is missing for %s of %s", roundedUp(s.missing()), roughly(s.bytes), uses)
	if s.overplanned > 0 {
		more := s.spaceFor(s.planned()+s.overplanned) - s.missing()
		text += fmt.Sprintf(", and about %s more if it is added to a disk that is in use", roundedUp(more))
	}
	return text
}

// roundedUp formats bytes with two digits, and never as less, so that adding the space that it names is enough.
func roundedUp(bytes int64) string {
	unit := int64(1)
	for bytes/unit >= 1024 {
		unit *= 1024
	}
	step := float64(unit)
	switch {
	case bytes/unit >= 100:
		step *= 10
	case bytes/unit < 10 && unit > 1:
		step /= 10
	}
	steps := math.Ceil(float64(bytes) / step)
	return health.Size(int64(steps * step))
}

// noteBestOf notes what the candidate with the most room needs besides the space for the replicas.
func (s *shortage) noteBestOf(candidates []*node) {
	best := slices.MaxFunc(candidates, func(a, b *node) int { return cmp.Compare(a.disk.spare(), b.disk.spare()) })
	s.overplanned = max(-best.disk.spare(), 0)
	s.logGrowth = best.disk.logGrowth
}

// shortage returns the shortage of one replica of the raft group.
func (g *raftGroup) shortage() shortage {
	return shortage{partitions: g.weight(), footprint: g.footprint()}
}

// shortageOnWiped is shortage for a node that only gets back what it had, and so needs no room for growth.
func (g *raftGroup) shortageOnWiped() shortage {
	return shortage{partitions: g.weight(), footprint: footprint{bytes: g.bytes}}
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
				note(n, g.shortageOnWiped())
			case g.isPaused(i):
				note(w.giverOf(g, n), g.shortage())
			case leaving[n]:
				note(n, w.tryRehome(g))
			case n.up && !n.has(g.Replicas[i]) && !n.disk.fitsToday(g.footprint()):
				note(n, w.tryRehomeWiped(g))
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
func (w *world) tryRehome(g *raftGroup) (left shortage) {
	candidates := w.candidatesFor(g)
	if len(candidates) == 0 {
		return left
	}
	placedWhole := w.tryPlace(candidates, g.footprint())
	if placedWhole {
		return left
	}
	for _, p := range bySize(g) {
		f := g.footprintOf(p)
		placed := w.tryPlace(candidates, f)
		if !placed {
			left.add(shortage{partitions: 1, footprint: f})
		}
	}
	left.noteBestOf(candidates)
	return left
}

// tryRehomeWiped is tryRehome for a replica that its own node has no room for any more.
func (w *world) tryRehomeWiped(g *raftGroup) shortage {
	if len(w.candidatesFor(g)) == 0 {
		return g.shortageOnWiped()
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
	s := g.shortage()
	s.noteBestOf(short)
	w.unraised.add(s)
}

// reportShortage reports how much space is missing for all the replicas that are due.
func reportShortage(w *world) {
	total := w.unraised
	for _, s := range w.findShortages() {
		total.add(s)
	}
	if total.partitions > 0 {
		whole := cluster.TopicPartition{Partition: -1}
		w.reportOnce(Change{Kind: cluster.Blocked, TP: whole, Reason: total.String(), LacksRoom: total.partitions})
	}
}
