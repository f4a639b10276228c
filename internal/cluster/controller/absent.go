package controller

import (
	"cmp"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// standIn is a node that gets a new partition's replica although it is drained, stopping, full
// or away, because too few ready nodes have room. The replica catches up when the node can.
type standIn struct {
	*node
	incarnation string
	limit       int // its last known --max-replicas; 0: none
}

// excess returns by how much one more replica would exceed a multiple of the node's limit.
func (s standIn) excess(multiple int) int {
	if s.limit <= 0 {
		return 0
	}
	return max(s.replicas+1-multiple*s.limit, 0)
}

// rank is lowest for the best stand-in.
func (s standIn) rank() []int {
	trouble := 0
	if !s.up {
		trouble = 2
	} else if s.state == cluster.StateFull {
		trouble = 1
	}
	return []int{s.excess(cluster.Overcommit), trouble, s.excess(1), -min(s.replicas, 1), int(s.id)}
}

// findStandIns lists all nodes that could stand in.
func (w *world) findStandIns() (all []standIn) {
	known := make(map[int32]standIn)
	w.eachPlacement(func(p *cluster.Placement) {
		for _, r := range p.Replicas {
			known[r.Node] = standIn{incarnation: r.Incarnation}
		}
	})
	if w.facts.Met != nil {
		for _, n := range w.facts.Met() {
			known[n.Node] = standIn{incarnation: n.Incarnation, limit: n.MaxReplicas}
		}
	}
	for id, n := range w.view.Nodes {
		known[id] = standIn{incarnation: n.Incarnation, limit: n.MaxReplicas}
	}
	for id, s := range known {
		if s.node = cmp.Or(w.nodes[id], &node{id: id}); !s.takes() && s.wish != cluster.WishDecommissioned {
			all = append(all, s)
		}
	}
	return all
}

// standIns returns the candidates that one new partition needs beside the ready nodes. ok is false
// if there are too few, or if no majority would be up. A ready node at its limit is replaced only
// by a node that is up and has room.
func (w *world) standIns(candidates func() []standIn, factor int) (chosen []standIn, ok bool) {
	roomy := w.roomyTakers()
	if factor <= roomy {
		return nil, true
	}
	missing, all := max(factor-len(w.takers), 0), candidates()
	if len(w.takers) == 0 || len(all) < missing {
		return nil, false
	}
	slices.SortFunc(all, func(a, b standIn) int { return slices.Compare(a.rank(), b.rank()) })
	up := factor
	for i, s := range all {
		spare := s.up && s.state != cluster.StateFull && s.excess(1) == 0
		if i < missing || spare && len(chosen) < factor-max(roomy, 1) {
			if chosen = append(chosen, s); !s.up {
				up--
			}
		}
	}
	return chosen, up > factor/2
}
