package controller

import (
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// relief is what operators have moved off a node. If that has nearly emptied it of replicas or preferred
// leaderships, the balancer gives it no others in their place, which would undo the moves' purpose.
type relief struct {
	moved load // off the node, less what was moved onto it
	left  load // after all moves, without internal topics, which plans often omit
}

type load struct{ replicas, leads int }

// emptied reports whether more than one, and at least three quarters, were moved.
func emptied(moved, left int) bool { return moved > 1 && moved >= 3*left }

func (n *node) wantsReplicas() bool {
	return n.takes() && !emptied(n.relief.moved.replicas, n.relief.left.replicas)
}

func (n *node) wantsLeads() bool {
	return n.takes() && !emptied(n.relief.moved.leads, n.relief.left.leads)
}

// findRelief adds up the moves whose keys and partitions still exist, since each node's last undrain.
func (o *operator) findRelief() {
	for _, g := range o.groups {
		if !o.ofSystem(g) {
			for i, n := range g.nodes {
				n.relief.left.add(i, g.weight())
			}
		}
	}
	for _, id := range o.ids {
		op := o.ops[id]
		if n := o.nodes[op.Node]; op.Kind == cluster.OpUndrain && n != nil {
			n.relief.moved = load{}
		}
		if g := o.groupOf(&op); g != nil && op.Kind == cluster.OpMove && (!op.State.Final() || op.State == cluster.OpDone) {
			o.relieve(&op, g)
		}
	}
}

// relieve adds one move to the relief of the nodes that it leaves and joins.
func (w *world) relieve(op *cluster.Op, g *raftGroup) {
	from, weight := op.PreviousNodes, 1
	unwritten := op.State == cluster.OpPending || op.State == cluster.OpRunning && op.Generation > g.Generation
	if unwritten {
		from = cluster.NodesOf(g.Replicas)
	} else if from == nil && op.Generation == g.Generation { // it began below featurelevel.Merges
		from = cluster.NodesOf(g.Former)
	}
	if op.Shard != 0 {
		weight = g.weight()
	}
	count := func(nodes []int32, partitions int) {
		for i, id := range nodes {
			if n := w.nodes[id]; n != nil {
				if n.relief.moved.add(i, partitions); unwritten && !w.ofSystem(g) {
					n.relief.left.add(i, -partitions)
				}
			}
		}
	}
	if len(from) > 0 {
		count(from, weight)
		count(op.Replicas, -weight)
	}
}

// add counts a raft group's replica by its index, where 0 is the preferred leader.
func (l *load) add(index, partitions int) {
	if l.replicas += partitions; index == 0 {
		l.leads += partitions
	}
}

// narrowTakers removes the takers that do not match, until restore is called.
func (w *world) narrowTakers(match func(*node) bool) (restore func()) {
	all := w.takers
	w.takers = slices.DeleteFunc(slices.Clone(all), func(n *node) bool { return !match(n) })
	return func() { w.takers = all }
}
