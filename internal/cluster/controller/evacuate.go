package controller

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// evacuate replaces the replicas of nodes that are away for too long, and those
// of decommissioned nodes: first those that are lost, and of them first the
// partitions that have the fewest replicas left.
func evacuate(w *world) {
	if !w.findLeaving() {
		return
	}
	type task struct {
		p     *part
		index int
		live  int
	}
	var tasks []task
	for i := range w.parts {
		p := &w.parts[i]
		if p.member() {
			continue
		}
		// One that a change waits for goes first: the others wait for the change.
		index := slices.IndexFunc(p.a.Replicas, func(r cluster.Replica) bool {
			n := w.nodes[r.Node]
			return n.leaving != "" && n.away && !hasID(p.voters(), r.ID)
		})
		if index < 0 {
			index = slices.IndexFunc(p.nodes, func(n *node) bool { return n.leaving != "" && n.away })
		}
		if index < 0 {
			index = slices.IndexFunc(p.nodes, func(n *node) bool { return n.leaving != "" })
		}
		if index < 0 {
			continue
		}
		w.pending = true
		if p.touched {
			continue
		}
		live := len(p.nodes) + 1
		if p.nodes[index].away {
			live = w.fits(p, p.a.Replicas)
		}
		tasks = append(tasks, task{p, index, live})
	}
	slices.SortStableFunc(tasks, func(a, b task) int { return cmp.Compare(a.live, b.live) })
	for _, t := range tasks {
		w.rehome(t.p, t.index)
	}
}

// findLeaving notes which nodes can't keep their replicas, and why; false if
// there are none. When most nodes are away at once, it is etcd or the network
// that fails, not the nodes.
func (w *world) findLeaving() (some bool) {
	holders, away := 0, 0
	for _, n := range w.order {
		if n.replicas == 0 {
			continue
		}
		holders++
		if !n.up {
			away++
		}
		since, known := w.awaySince(n)
		switch late := known && w.facts.RebuildDelay >= 0 && w.facts.Now.Sub(since) >= w.facts.RebuildDelay; {
		case n.wish == cluster.WishDecommissioned:
			n.leaving = fmt.Sprintf("node %d is decommissioned", n.id)
		case late:
			n.leaving = fmt.Sprintf("node %d has been down for %s", n.id, w.facts.RebuildDelay)
		default:
			continue
		}
		n.away, some = !n.up, true
	}
	if 2*away > holders {
		w.pending = true
		w.blocked(cluster.TopicPartition{Partition: -1}, fmt.Sprintf(
			"%d of the %d nodes that hold replicas are down at once: nothing is rebuilt until most of them are back", away, holders))
		return false
	}
	return some
}

// rehome gives the replica of a node that leaves to another one. A partition
// that is changing is left to end that, unless the replica that it waits for is
// the one that is lost.
func (w *world) rehome(p *part, index int) {
	from, lost := p.nodes[index], p.a.Replicas[index]
	late := !p.settled()
	if why := w.unsafe(p, p.a.Replicas); p.leader == nil && why != "" {
		w.blocked(p.tp, from.leaving+", and "+why)
		return
	}
	if late && (p.leader == nil || !p.seen || len(p.a.Former) == 0 || hasID(p.a.Former, lost.ID)) {
		return
	}
	w.here = append(w.here[:0], make([]int, w.racks)...)
	for i, n := range p.nodes {
		if i != index {
			w.here[n.rack.index]++
		}
	}
	taken := p.nodes
	if late {
		for _, r := range p.a.Former { // they go only when the change is done
			taken = append(taken, w.nodes[r.Node])
		}
	}
	next, to := w.stays(p, lost)
	if to == nil {
		if to = w.best(taken, w.here, p.bytes); to == nil {
			why := fmt.Sprintf("%d replicas need as many ready nodes, there are %d", len(p.nodes), len(w.takers))
			if len(w.takers) >= len(p.nodes) {
				why = "every ready node already has a replica of the partition, is still removing one, or has no room for one"
			}
			w.blocked(p.tp, fmt.Sprintf("%s, and its replicas have nowhere to go: %s", from.leaving, why))
			return
		}
		next = cluster.Replica{Node: to.id, Incarnation: to.incarnation}
	}
	replicas := slices.Clone(p.a.Replicas)
	replicas[index] = next
	if why := w.unsafe(p, replicas); why != "" {
		w.blocked(p.tp, from.leaving+", and "+why)
		return
	}
	if !late {
		places := &w.budget
		if from.away && w.kept > 0 { // what is lost waits for no operation
			places = &w.kept
		}
		if *places <= 0 {
			return
		}
		*places--
	}
	w.lead(p, replicas, index)
	w.replace(p, replicas, from.leaving)
	w.shift(p, from, to)
}

// stays finds a former replica, and its node, that can stay instead of one that has
// not arrived: it has the data, and is removed only once the new ones are there.
func (w *world) stays(p *part, lost cluster.Replica) (cluster.Replica, *node) {
	if !p.settled() && !w.fit(p, lost) {
		for _, r := range p.a.Former {
			if n := w.nodes[r.Node]; !hasNode(p.a.Replicas, r.Node) && w.live(r) && n.wish == "" {
				return r, n
			}
		}
	}
	return cluster.Replica{}, nil
}

// lead puts the member that is preferred least often first, if the one that
// was first is replaced: the new one has to catch up before it can lead.
func (w *world) lead(p *part, replicas []cluster.Replica, index int) {
	if index > 0 {
		return
	}
	p.nodes[0].leads -= p.weight()
	best := 0
	for i := 1; i < len(replicas); i++ {
		if n := p.nodes[i]; n.takes() && (best == 0 || n.leads < p.nodes[best].leads) {
			best = i
		}
	}
	replicas[0], replicas[best] = replicas[best], replicas[0]
	w.nodes[replicas[0].Node].leads += p.weight()
}
