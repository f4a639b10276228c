package controller

import (
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// replicaSlack is how far a node's replicas may be from the average, in percent, before a shard is split for that.
const replicaSlack = 10

// splitToLevel splits off a shard what level can move, when no whole shard is small enough.
func (b *balancer) splitToLevel() {
	sum := 0
	for _, n := range b.takers {
		sum += n.replicas
	}
	off := func(n *node) bool {
		return 100*max(n.replicas*len(b.takers)-sum, sum-n.replicas*len(b.takers)) > replicaSlack*sum
	}
	takers := slices.Clone(b.takers)
	slices.SortStableFunc(takers, byReplicas)
	for _, from := range b.givers(byReplicas) {
		want := func(to *node, _ int64, _ int) bool { return from.replicas-to.replicas >= 2 && (off(from) || off(to)) }
		racks := b.byRack(from, takers, want)
		if len(racks) == 0 {
			continue
		}
		b.index()
		for _, i := range b.on[from] {
			p := &b.parts[i]
			if rank := b.reach(p, from, racks, takers, want); rank < len(takers) && len(p.members) > 1 {
				n := min((from.replicas-takers[rank].replicas)/2, len(p.members)-1)
				b.split(p, p.members[:n], "no whole shard can balance the nodes")
				return
			}
		}
	}
}

// reorderShards gives up to room shards of several partitions another preferred leader, where
// that brings two nodes closer together.
func (w *world) reorderShards(room int) {
	for i := range w.shards() {
		p := &w.shards()[i]
		if room <= 0 || p.weight() < 2 || !w.movable(p) {
			continue
		}
		best := 0
		for i, n := range p.nodes {
			if n.takes() && n.leads < p.nodes[best].leads {
				best = i
			}
		}
		if from, to := p.nodes[0], p.nodes[best]; from.leads-to.leads > p.weight() {
			from.leads, to.leads, room = from.leads-p.weight(), to.leads+p.weight(), room-1
			replicas := slices.Concat([]cluster.Replica{p.a.Replicas[best]}, p.a.Replicas[:best], p.a.Replicas[best+1:])
			w.replace(p, replicas, "balancing leaderships")
		}
	}
}
