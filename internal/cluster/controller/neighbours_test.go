package controller

import (
	"testing"
	"time"
)

// TestLoadOfTheDead: whichever node dies, those that take its leaderships over
// are all the others, and none gets more than half again its part.
func TestLoadOfTheDead(t *testing.T) {
	for _, nodes := range []int32{4, 5, 6, 9} {
		s := newSim(t, 1, Options{Moves: 8, RebuildDelay: time.Minute, Rate: 50 << 20})
		for i := range nodes {
			s.join(i+1, "")
		}
		const partitions = 360
		s.do(t, "topic a id=a partitions=200 rf=3")
		s.do(t, "topic b id=b partitions=160 rf=3")
		if err := s.apply(Plan(&s.View, s.factsNow())); err != nil {
			t.Fatal(err)
		}
		takes := map[[2]int32]int{}
		for _, a := range s.Assignments.All() {
			takes[[2]int32{a.Replicas[0].Node, a.Replicas[1].Node}]++
		}
		part := partitions / int(nodes) / int(nodes-1)
		for dead := range nodes {
			for other := range nodes {
				if n := takes[[2]int32{dead + 1, other + 1}]; dead != other && (n == 0 || 2*n > 3*part+2) {
					t.Errorf("of %d nodes, node %d takes over %d partitions when node %d dies; a fair part is %d", nodes, other+1, n, dead+1, part)
				}
			}
		}
	}
}
