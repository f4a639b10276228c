package controller

import (
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// The ranks of a node as the place of a new replica, best first.
const (
	rankNeeded = iota // without it, the topic's later partitions would not fit
	rankReady
	rankDrained // or stopping
	rankFull
	rankDown
	rankOverLimit // added to the others
	rankNever     = 1 << 20
)

// stateRank ranks a node without regard to its replica limit.
func (n *node) stateRank() int {
	switch {
	case n.takes():
		return rankReady
	case !n.up:
		return rankDown
	case n.state == cluster.StateFull:
		return rankFull
	}
	return rankDrained
}

// rank ranks a node for so many more partitions. As a last resort, one that is not ready may exceed its
// limit by what it can open, and then one that is down by any number: an outage should not stop new topics.
func (n *node) rank(partitions int) int {
	switch {
	case n.wish == cluster.WishDecommissioned:
	case n.needed:
		return rankNeeded
	case partitions == 0 || partitions <= n.vacancies():
		return n.stateRank()
	case !n.takes() && n.opens(partitions):
		return n.stateRank() + rankOverLimit
	case !n.up:
		return rankDown + 2*rankOverLimit
	}
	return rankNever
}

// markNeeded marks the nodes with room for all of a topic's remaining partitions, if the others cannot do without them.
func (w *world) markNeeded(partitions, factor int) {
	spare, ample := -partitions*factor, 0
	for _, n := range w.order {
		if n.needed = false; n.up && n.rank(1) < rankDown {
			spare += min(n.vacancies(), partitions)
			if n.needed = n.vacancies() >= partitions; n.needed {
				ample++
			}
		}
	}
	for _, n := range w.order {
		n.needed = n.needed && spare < ample && ample < factor
	}
}

// pick adds the best nodes for a new partition to its leader, if that is chosen, and sorts them by state.
// It returns nil if too few have room, or if no majority would be up. near may be nil.
func (w *world) pick(factor int, near *neighbours, chosen ...*node) []*node {
	here := make([]int, w.racks)
	for down := 0; len(chosen) < factor; {
		if len(chosen) > 0 {
			here[chosen[len(chosen)-1].rack.index]++
		}
		best, bestRank := (*node)(nil), rankNever
		for _, n := range w.candidates {
			rank := n.rank(1)
			if rank == rankNever || slices.Contains(chosen, n) || !n.up && 2*(down+1) >= factor {
				continue
			}
			if near != nil {
				n.beside = near.sum(near.shared, n, chosen)
			}
			if rank < bestRank || rank == bestRank && before(n, best, here) {
				best, bestRank = n, rank
			}
		}
		for _, n := range w.candidates {
			n.beside = 0
		}
		if best == nil {
			return nil
		} else if !best.up {
			down++
		}
		chosen = append(chosen, best)
	}
	slices.SortStableFunc(chosen, func(a, b *node) int { return a.stateRank() - b.stateRank() })
	return chosen
}
