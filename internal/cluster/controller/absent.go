package controller

import (
	"cmp"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// standIn is a node that gets a new partition's replica although it is drained, stopping, full
// or away, because the ready ones are too few. The replica catches up when the node can.
type standIn struct {
	*node
	incarnation string
}

// standIns returns those that a topic's new partitions need beside the ready nodes. ok
// is false if there are too few, or if no majority would be up.
func (w *world) standIns(partitions, factor int) (chosen []standIn, ok bool) {
	if factor <= len(w.takers) {
		return nil, true
	}
	incarnations, limits := make(map[int32]string), make(map[int32]int)
	w.eachPlacement(func(p *cluster.Placement) {
		for _, r := range p.Replicas {
			incarnations[r.Node] = r.Incarnation
		}
	})
	if w.facts.Met != nil {
		for _, n := range w.facts.Met() {
			incarnations[n.Node], limits[n.Node] = n.Incarnation, n.MaxReplicas
		}
	}
	for id, n := range w.view.Nodes {
		incarnations[id], limits[id] = n.Incarnation, n.MaxReplicas
	}
	for id, incarnation := range incarnations {
		if n := cmp.Or(w.nodes[id], &node{id: id}); !n.takes() && n.wish != cluster.WishDecommissioned {
			chosen = append(chosen, standIn{n, incarnation})
		}
	}
	rank := func(s standIn) []int {
		trouble := 0
		if !s.up {
			trouble = 2
		} else if s.state == cluster.StateFull {
			trouble = 1
		}
		var unopened, excess int // replicas
		if limit := limits[s.id]; limit > 0 {
			unopened, excess = max(s.replicas+partitions-cluster.Overcommit*limit, 0), max(s.replicas+partitions-limit, 0)
		}
		return []int{unopened, trouble, excess, -min(s.replicas, 1), int(s.id)}
	}
	slices.SortFunc(chosen, func(a, b standIn) int { return slices.Compare(rank(a), rank(b)) })
	if len(w.takers) == 0 || len(w.takers)+len(chosen) < factor {
		return nil, false
	}
	chosen = chosen[:factor-len(w.takers)]
	up := len(w.takers)
	for _, s := range chosen {
		if s.up {
			up++
		}
	}
	return chosen, up > factor/2
}
