package raftnet

import "slices"

// laneLoad is what the kernel knows about a lane. Lanes without such figures count as idle and equal.
type laneLoad struct {
	unsent int // bytes that wait in the send buffer
	window int // bytes that it can send in a round trip
}

// wait is how many round trips pass before a further chunk is sent.
func (l laneLoad) wait() float64 { return float64(l.unsent) / float64(max(l.window, 1)) }

// deal chooses for each chunk the lane on which it waits least, and the first of several. The acceptor
// reads chunks in order, so with equal shares the slowest lane would set the pace of all: a new one, one
// that has lost a packet, or one on a worse path.
func deal(loads []laneLoad, chunks int) (lanes []int) {
	loads = slices.Clone(loads)
	for range chunks {
		best := 0
		for i, l := range loads {
			if l.wait() < loads[best].wait() {
				best = i
			}
		}
		loads[best].unsent += chunkBytes
		lanes = append(lanes, best)
	}
	return lanes
}
