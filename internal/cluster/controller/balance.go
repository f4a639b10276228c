package controller

import (
	"cmp"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

const (
	// byteSlack is how far a node's bytes may be from the average, in percent.
	byteSlack = 10
	// minBytesApart is by how many bytes two nodes have to differ at least for
	// that to matter.
	minBytesApart = 64 << 20
)

// calm reports whether the balancer may run: no node is restarting or draining, and no other move is due.
func (w *world) calm() bool {
	if w.view.Rebalance.Paused || w.facts.Unsettled || w.pending || w.facts.Moves <= 0 {
		return false
	}
	_, broken := w.view.Broken["config/rebalance"]
	return !broken && !slices.ContainsFunc(w.order, func(n *node) bool {
		return w.mayBeRestarting(n) || n.state == cluster.StateDraining
	})
}

// balance moves replicas from full nodes to empty ones. It spreads each raft group over the racks and each topic
// over the nodes, then evens out partitions per node, then bytes. It tolerates a difference of one partition.
func balance(w *world) {
	if !w.calm() {
		return
	}
	if w.moveUnopened(); w.pending || w.budget <= 0 || len(w.takers) < 2 {
		return
	}
	defer w.narrowTakers((*node).wantsReplicas)()
	if len(w.takers) == 0 {
		return
	}
	outage := w.hasOutage()
	if outage {
		w.reserveForRebuild()
	}
	w.spreading() // counts from here on
	w.spreadRacks()
	if !outage && !w.pending && spreadTopics(w) {
		return
	}
	for _, system := range []bool{false, true} {
		b, before := balancer{world: w, system: system}, len(w.changes)
		for w.budget > 0 && b.level() {
		}
		for w.budget > 0 && !outage && b.levelBytes() {
		}
		if w.budget > 0 && len(w.changes) == before && !system && !outage && w.moving == 0 {
			b.levelShards()
		}
		if len(w.changes) > before || len(w.facts.Replicas) == 0 {
			return
		}
	}
}

// ofSystem reports whether a raft group belongs to an internal topic. Those move last, because their
// clients have to find a new coordinator.
func (w *world) ofSystem(g *raftGroup) bool {
	_, is := w.facts.Replicas[g.ID.Topic()]
	return is
}

// movable reports whether the balancer may change a raft group.
func (w *world) movable(g *raftGroup) bool { return !g.touched && !g.pinned && w.whole(g) }

// spreadRacks moves a replica if its rack has two more replicas of the raft group than another rack
// with room.
func (w *world) spreadRacks() {
	if w.racks < 2 {
		return
	}
	here := make([]int, w.racks)
	for _, g := range w.groups {
		if w.budget <= 0 {
			return
		}
		clear(here)
		most := 0
		for _, n := range g.nodes {
			here[n.rack.index]++
			most = max(most, here[n.rack.index])
		}
		if most < 2 || !w.movable(g) && len(w.detachable(g)) == 0 {
			continue
		}
		to := w.best(g.nodes, here, g.weight(), g.footprint())
		if to == nil || here[to.rack.index]+2 > most {
			continue
		}
		if g.pinned {
			if w.split(g, w.detachable(g), "only they may move to another rack") == "" {
				w.budget--
			}
			continue
		}
		from := -1
		for i, n := range g.nodes {
			if here[n.rack.index] == most && (from < 0 || n.replicas > g.nodes[from].replicas) {
				from = i
			}
		}
		w.move(g, from, to, "balancing racks")
	}
}

// move gives the place of one replica to another node.
func (w *world) move(g *raftGroup, index int, to *node, why string) {
	w.moveTo(g, replaced(g.nodes, g.nodes[index], to), why)
}

// balancer finds what to move from one node to another.
type balancer struct {
	*world
	system   bool                   // partitions of the system may move too
	pairwise bool                   // even out pairs of nodes, because the average is out of reach
	on       map[*node][]*raftGroup // movable raft groups by their nodes; made when it is needed
}

func (b *balancer) index() {
	if b.on != nil {
		return
	}
	b.on = make(map[*node][]*raftGroup, len(b.order))
	for _, g := range b.groups {
		if b.movable(g) && (b.system || !b.ofSystem(g)) {
			for _, n := range g.nodes {
				b.on[n] = append(b.on[n], g)
			}
		}
	}
}

// givers are the nodes that may have to give, the fullest first.
func (b *balancer) givers(less func(a, b *node) int) []*node {
	var givers []*node
	for _, n := range b.order {
		if n.up && n.wish == "" {
			givers = append(givers, n)
		}
	}
	slices.SortStableFunc(givers, func(x, y *node) int { return less(y, x) })
	return givers
}

func byReplicas(a, b *node) int {
	return cmp.Or(cmp.Compare(a.replicas, b.replicas), cmp.Compare(a.bytes, b.bytes), -cmp.Compare(a.id, b.id))
}

func byBytes(a, b *node) int {
	return cmp.Or(cmp.Compare(a.bytes, b.bytes), cmp.Compare(a.replicas, b.replicas), -cmp.Compare(a.id, b.id))
}

// level moves one replica from the fullest node that can give to the emptiest
// that can take from it and has at least two less.
func (b *balancer) level() bool {
	lasts := b.lastingMoves()
	takers := slices.Clone(b.takers)
	slices.SortStableFunc(takers, byReplicas)
	for _, from := range b.givers(byReplicas) {
		if from.replicas-takers[0].replicas < 2 {
			return false
		}
		b.index()
		if b.give(from, takers, "balancing replicas",
			func(to *node, _ int64, weight int) bool {
				return from.replicas-to.replicas >= 2 && lasts(from, to, weight) && (weight == 1 || weight <= b.spare(from, to))
			},
			func(to *node) int64 { // moving replicas of this size also evens out the bytes
				return (from.bytes - to.bytes) / int64(from.replicas-to.replicas)
			}) {
			return true
		}
	}
	return false
}

// levelBytes moves one replica from a node that has too many bytes, or to one
// that has too few, where the number of replicas allows it.
func (b *balancer) levelBytes() bool {
	var sum int64
	for _, n := range b.takers {
		sum += n.bytes
	}
	mean := sum / int64(len(b.takers))
	slack := mean * byteSlack / 100
	takers := slices.Clone(b.takers)
	slices.SortStableFunc(takers, byBytes)
	for _, from := range b.givers(byBytes) {
		if from.bytes <= mean {
			return false
		}
		out := func(to *node) bool {
			return from.replicas > to.replicas && from.bytes-to.bytes >= minBytesApart &&
				(from.bytes > mean+slack && to.bytes < mean || to.bytes < mean-slack)
		}
		if !slices.ContainsFunc(takers, out) {
			continue
		}
		b.index()
		if b.give(from, takers, "balancing bytes",
			func(to *node, size int64, weight int) bool {
				return out(to) && size > 0 && size < from.bytes-to.bytes && from.replicas-to.replicas >= weight
			},
			func(to *node) int64 { return (from.bytes - to.bytes) / 2 }) {
			return true
		}
	}
	return false
}

// wanted says whether a node should get a replica of so many bytes and partitions.
type wanted func(to *node, size int64, weight int) bool

// give moves one replica off a node, to the first wanted taker that can accept one. It picks the
// replica whose size is closest to fit, and never worsens a raft group's spread over racks.
func (b *balancer) give(from *node, takers []*node, why string, want wanted, fit func(*node) int64) bool {
	racks := b.byRack(from, takers, want)
	if len(racks) == 0 {
		return false
	}
	var best *raftGroup
	rank, off := len(takers), int64(0)
	for _, g := range b.on[from] {
		if g.touched {
			continue
		}
		r := b.reach(g, g.weight(), g.bytes, from, racks, takers, want, func(to *node) bool { return b.mayMove(g, from, to) })
		if r > rank || r == len(takers) {
			continue
		}
		size := fit(takers[r])
		if d := max(g.bytes-size, size-g.bytes); r < rank || d < off {
			best, rank, off = g, r, d
		}
		if rank == racks[0].ranks[0] && off == 0 {
			break // there is no better one
		}
	}
	if best == nil {
		return false
	}
	b.move(best, slices.Index(best.nodes, from), takers[rank], why)
	return true
}

// mayMove reports whether a raft group may move for the sake of the nodes' totals. A shard that leaves those that it
// would be merged with costs as much as a split, so it needs as good a reason.
func (b *balancer) mayMove(g *raftGroup, from, to *node) bool {
	if g.ID.IsShard() && len(b.mergedWith(g)) > 1 {
		worthAShard := farApart(from.replicas, to.replicas) || from.bytes-to.bytes >= max(minBytesApart, from.bytes*byteSlack/100)
		if !worthAShard || b.moving > 0 && !b.hasOutage() {
			return false
		}
	}
	return b.keepsSpread(g, replaced(g.nodes, from, to))
}

// choice is the takers of one rack that a node may give to, by their ranks.
type choice struct {
	rack  *rack
	ranks []int
}

// byRack lists the takers that are wanted, the rack with the best of them first.
func (b *balancer) byRack(from *node, takers []*node, want wanted) (racks []choice) {
	for rank, to := range takers {
		if to == from || !want(to, 1, 1) {
			continue
		}
		i := slices.IndexFunc(racks, func(c choice) bool { return c.rack == to.rack })
		if i < 0 {
			i = len(racks)
			racks = append(racks, choice{rack: to.rack})
		}
		racks[i].ranks = append(racks[i].ranks, rank)
	}
	return racks
}

// reach returns the rank of the best taker for from's replica of a raft group, or len(takers). weight
// and bytes are those of the partitions that would move.
func (b *balancer) reach(g *raftGroup, weight int, bytes int64, from *node, racks []choice, takers []*node, want wanted, allowed func(to *node) bool) int {
	best := len(takers)
	for _, c := range racks {
		if c.rack != from.rack {
			there, here := 0, 0
			for _, n := range g.nodes {
				switch n.rack {
				case c.rack:
					there++
				case from.rack:
					here++
				}
			}
			if there >= here {
				continue
			}
		}
		for _, rank := range c.ranks {
			if rank >= best {
				break
			}
			to := takers[rank]
			if from == g.nodes[0] && !to.wantsLeads() {
				continue
			}
			fits := want(to, bytes, weight) && to.holds(weight, g.portion(bytes)) && !slices.Contains(g.nodes, to)
			if fits && allowed(to) {
				best = rank
				break
			}
		}
	}
	return best
}
