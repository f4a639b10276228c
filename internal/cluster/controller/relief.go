package controller

import (
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// relief is how many more replicas and preferred leaderships operators have moved off a node than onto
// it. The balancer does not give the node others in their place, which would undo the moves' purpose.
type relief struct{ replicas, leads int }

func (n *node) wantsReplicas() bool { return n.takes() && n.relief.replicas <= 0 }
func (n *node) wantsLeads() bool    { return n.takes() && n.relief.leads <= 0 }

// findRelief adds up the moves whose keys still exist, since each node's last undrain.
func (o *operator) findRelief() {
	for _, id := range o.ids {
		op := o.ops[id]
		if n := o.nodes[op.Node]; op.Kind == cluster.OpUndrain && n != nil {
			n.relief = relief{}
		}
		if op.Kind != cluster.OpMove || op.State.Final() && op.State != cluster.OpDone {
			continue
		}
		g, from, weight := o.groupOf(&op), op.PreviousNodes, 1
		if g != nil && op.State == cluster.OpPending {
			from = cluster.NodesOf(g.Replicas)
		}
		if g != nil && op.Shard != 0 {
			weight = g.weight()
		}
		if len(from) > 0 {
			o.relieve(from, weight)
			o.relieve(op.Replicas, -weight)
		}
	}
}

// relieve adds to the relief of a raft group's nodes, of which the first is the preferred leader.
func (w *world) relieve(nodes []int32, partitions int) {
	for i, id := range nodes {
		if n := w.nodes[id]; n != nil {
			if n.relief.replicas += partitions; i == 0 {
				n.relief.leads += partitions
			}
		}
	}
}

// narrowTakers removes the takers that do not match, until restore is called.
func (w *world) narrowTakers(match func(*node) bool) (restore func()) {
	all := w.takers
	w.takers = slices.DeleteFunc(slices.Clone(all), func(n *node) bool { return !match(n) })
	return func() { w.takers = all }
}
