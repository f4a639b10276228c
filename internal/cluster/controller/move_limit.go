package controller

// DefaultMoves is how many replicas move at a time in a small cluster, unless the operator sets a number.
const DefaultMoves = 8

// movesPerNode matches the number of snapshots that a node sends at once by default.
const movesPerNode = 2

// moveLimit returns how many replicas may move at a time among so many registered nodes.
func (o Options) moveLimit(nodes int) int {
	if o.ScaleMoves {
		return max(o.Moves, movesPerNode*nodes)
	}
	return o.Moves
}

// noteArrival counts a new replica that catches up on a node. With a scaled limit, no move starts while one
// node receives DefaultMoves. More would only take its memory, and the second-best node would have to pass
// them on later.
func (w *world) noteArrival(n *node) {
	if !n.up || !w.facts.ScaleMoves {
		return
	}
	if n.arriving++; n.arriving >= DefaultMoves {
		w.budget = min(w.budget, 0)
	}
}
