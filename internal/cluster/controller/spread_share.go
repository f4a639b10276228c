package controller

// share counts the preferred leaders, or the replicas, that some partitions have on each node.
type share struct {
	counts      []int  // by node.index
	takers      []bool // the nodes that should have equal counts, likewise
	floor, ceil int    // their average, rounded
	slack       int    // how far beyond floor and ceil a count is tolerated
}

func newShare(takers []bool) *share { return &share{counts: make([]int, len(takers)), takers: takers} }

func (s *share) on(n *node) int { return s.counts[n.index] }

func (s *share) takes(n *node) bool { return s.takers[n.index] }

// average sets floor and ceil, once everything is counted.
func (s *share) average() {
	sum, nodes := 0, 0
	for i, count := range s.counts {
		if s.takers[i] {
			sum += count
			nodes++
		}
	}
	if nodes > 0 {
		s.floor = sum / nodes
		s.ceil = (sum + nodes - 1) / nodes
	}
}

// deviation returns how far the worst node is beyond floor or ceil.
func (s *share) deviation() (worst int) {
	for i, count := range s.counts {
		if s.takers[i] {
			worst = max(worst, count-s.ceil, s.floor-count)
		}
	}
	return worst
}

// misplacedCost is what a count costs on a node that takes none. It exceeds the cost of any count on another node,
// so the spread never keeps the balancer from relieving such a node.
const misplacedCost = 1 << 32

// cost is the square of a node's distance from the tolerated counts.
func (s *share) cost(n *node) int64 {
	count := s.on(n)
	if !s.takes(n) {
		return int64(count) * misplacedCost
	}
	excess := int64(max(0, count-s.ceil-s.slack, s.floor-s.slack-count))
	return excess * excess
}

// shift moves one count from each of some nodes to each of others, and returns by how much the cost has risen.
func (s *share) shift(from, to []*node) (rise int64) {
	for _, n := range from {
		rise += s.add(n, -1)
	}
	for _, n := range to {
		rise += s.add(n, 1)
	}
	return rise
}

func (s *share) add(n *node, count int) (rise int64) {
	before := s.cost(n)
	s.counts[n.index] += count
	return s.cost(n) - before
}

// route is a way for leaders or replicas from one node to another.
type route struct {
	from, to *node
	pairwise bool // even out these two, because the average is out of reach
}

// spare returns how many can take a route without either node passing the average. Moving them never raises the cost.
func (s *share) spare(r route) int {
	from, to := s.on(r.from), s.on(r.to)
	count := max(0, min(from-s.floor, s.ceil-to))
	if r.pairwise {
		return max(count, (from-to)/2)
	}
	return count
}

// needed returns how many should take a route, or 0 if both nodes are tolerated. Moving any of them lowers the cost.
func (s *share) needed(r route) int {
	from, to := s.on(r.from), s.on(r.to)
	tolerated := from <= s.ceil+s.slack && to >= s.floor-s.slack
	bothTake := s.takes(r.from) && s.takes(r.to)
	if tolerated || from-to <= 1+s.slack || !bothTake {
		return 0
	}
	return min(s.spare(r), max(from-s.ceil, s.floor-to))
}

// due returns how many of the needed ones neither node can exchange with a third node instead.
func (s *share) due(r route) int {
	return max(0, min(s.needed(r), s.on(r.from)-s.ceil, s.floor-s.on(r.to)))
}
