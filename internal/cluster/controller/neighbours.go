package controller

import (
	"cmp"
	"slices"
)

// neighbours count which nodes share partitions, so that new ones are placed where
// the load of a node that dies goes to many others rather than to its neighbour.
type neighbours struct {
	nodes  int
	shared []int32 // partitions that two nodes have, by index
	led    []int32 // those of them that the first leads by preference
	second []int32 // those of these that the other would take over
}

// neighbours counts what there is, once somebody asks.
func (w *world) neighbours() *neighbours {
	if w.shares != nil {
		return w.shares
	}
	for i, n := range w.order {
		n.index = i
	}
	s := &neighbours{nodes: len(w.order)}
	all := make([]int32, 3*s.nodes*s.nodes)
	s.shared, s.led, s.second = all[:len(all)/3], all[len(all)/3:2*len(all)/3], all[2*len(all)/3:]
	for _, g := range w.groups {
		s.add(g.nodes)
		s.addSecond(g.nodes)
	}
	w.shares = s
	return s
}

func (s *neighbours) add(replicas []*node) {
	for i, a := range replicas {
		for _, b := range replicas[i+1:] {
			s.shared[a.index*s.nodes+b.index]++
			s.shared[b.index*s.nodes+a.index]++
			if i == 0 {
				s.led[a.index*s.nodes+b.index]++
			}
		}
	}
}

func (s *neighbours) addSecond(replicas []*node) {
	if len(replicas) > 1 {
		s.second[replicas[0].index*s.nodes+replicas[1].index]++
	}
}

// sum adds up what table has of n and each of the others.
func (s *neighbours) sum(table []int32, n *node, others []*node) (sum int32) {
	for _, o := range others {
		sum += table[n.index*s.nodes+o.index]
	}
	return sum
}

// succeed orders the followers of a new partition: the first of them takes over
// when the leader dies.
func (s *neighbours) succeed(replicas []*node) {
	slices.SortStableFunc(replicas[1:], func(a, b *node) int {
		return cmp.Compare(s.second[replicas[0].index*s.nodes+a.index], s.second[replicas[0].index*s.nodes+b.index])
	})
	s.addSecond(replicas)
}
