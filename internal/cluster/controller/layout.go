package controller

import (
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// A layout is the nodes of a raft group, the preferred leader first. These functions change none in place.

// replaced returns a layout with one node in the place of another.
func replaced(nodes []*node, from, to *node) []*node {
	nodes = slices.Clone(nodes)
	nodes[slices.Index(nodes, from)] = to
	return nodes
}

// ledFirst returns a layout with one of its nodes as the preferred leader.
func ledFirst(nodes []*node, leader *node) []*node {
	at := slices.Index(nodes, leader)
	return slices.Concat([]*node{leader}, nodes[:at], nodes[at+1:])
}

// added returns the nodes that only the next layout has.
func added(nodes, next []*node) []*node {
	return slices.DeleteFunc(slices.Clone(next), func(n *node) bool { return slices.Contains(nodes, n) })
}

// crowding counts the pairs of nodes that share a rack.
func crowding(nodes []*node) (pairs int) {
	for i, a := range nodes {
		for _, b := range nodes[:i] {
			if a.rack == b.rack {
				pairs++
			}
		}
	}
	return pairs
}

// canReplace reports whether another node can take over a replica without worsening the spread over racks.
func (g *raftGroup) canReplace(from, to *node) bool {
	return !slices.Contains(g.nodes, to) && crowding(replaced(g.nodes, from, to)) <= crowding(g.nodes)
}

// fitsOn reports whether the nodes that a layout adds may get some of the raft group's partitions.
func (g *raftGroup) fitsOn(nodes []*node, some []*partition) bool {
	var sum footprint
	for _, p := range some {
		sum = sum.plus(p.group.footprintOf(p))
	}
	return !slices.ContainsFunc(added(g.nodes, nodes), func(n *node) bool { return !n.wantsReplicas() || !n.holds(len(some), sum) })
}

func bytesOf(partitions []*partition) (sum int64) {
	for _, p := range partitions {
		sum += p.bytes
	}
	return sum
}

// moveTo gives a raft group another layout. Each new replica takes one move of the budget.
func (w *world) moveTo(g *raftGroup, nodes []*node, why string) {
	replicas := make([]cluster.Replica, len(nodes))
	for i, n := range nodes {
		if at := slices.Index(g.nodes, n); at >= 0 {
			replicas[i] = g.Replicas[at]
			continue
		}
		replicas[i] = cluster.Replica{Node: n.id, Incarnation: n.incarnation}
		w.budget--
	}
	w.replace(g, replicas, why)
}
