package controller

import (
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/diskspace"
)

const (
	// moveCost is how long a replica takes to move besides its bytes: until the
	// nodes have heard of it, each step was committed, and the winner has heard
	// that it is done.
	moveCost = 800 * time.Millisecond
	// splitCost is how long it takes until a shard's new part has a leader, and its partitions are assigned to it.
	splitCost = 2 * time.Second
	// fileCost is how many bytes of an adaptive rate a partition's first file takes.
	fileCost = 1 << 20
	// unlimitedRate stands for a rate that is not limited, in bytes a second.
	unlimitedRate = 200 << 20
	// measured is how much of an operation has to be done before its own speed
	// says how long the rest takes.
	measured = 0.1
)

// backlog is what has yet to leave a node. Tiny raft groups take rounds of moves and large ones take bandwidth, so the
// speed of one kind says nothing about the other.
type backlog struct {
	tiny, large int           // raft groups; of the large ones, only those that have not begun to move
	busiest     int64         // bytes that one node has to send or receive, with the cost of files
	splits      time.Duration // for the shards that must be split, which move one piece at a time
}

// estimate says how long it takes until a node is empty. While nothing arrives
// it counts down what it said last: many replicas may arrive at once.
func (o *operator) estimate(id string, op *cluster.Op, n *node) {
	p := op.Progress
	if was := o.view.Ops[id].Progress; was != nil && was.Done == p.Done && was.BytesDone == p.BytesDone {
		if at, ok := o.facts.Written[id]; ok {
			left := time.Duration(was.EstimateSeconds)*time.Second - o.facts.Now.Sub(at)
			if p.EstimateSeconds = seconds(left); left > 0 {
				return
			}
		}
	}
	b := o.backlogOf(n)
	past := o.facts.baselines.since(id, p, o.facts.Now)
	large := max(o.roundsTime(b.large, past), o.copyTime(b, past))
	p.EstimateSeconds = seconds(o.roundsTime(b.tiny, past) + large + b.splits)
}

// roundsTime returns how long some raft groups take to pass through the budget of moves.
func (o *operator) roundsTime(groups int, past stretch) time.Duration {
	if groups == 0 {
		return 0
	}
	if past.done > 0 && float64(past.done) >= measured*float64(past.total) {
		return max(scale(past.elapsed, int64(groups), int64(past.done)), moveCost)
	}
	moves := max(o.facts.Moves, 1)
	rounds := (groups + moves - 1) / moves
	return time.Duration(rounds) * moveCost
}

// copyTime returns how long the bytes take. An adaptive rate is the lowest one.
func (o *operator) copyTime(b backlog, past stretch) time.Duration {
	if b.busiest == 0 {
		return 0
	}
	forecast := o.moveTime(b.busiest)
	if past.bytes <= 0 {
		return forecast
	}
	observed := scale(past.elapsed, past.totalBytes-past.bytes, past.bytes)
	if float64(past.bytes) >= measured*float64(past.totalBytes) {
		return observed
	}
	if o.facts.AdaptiveRate {
		return min(observed, forecast)
	}
	return forecast
}

// backlogOf adds up the raft groups that have to leave a node. One that has no destination yet counts in equal
// parts for all that it may get.
func (o *operator) backlogOf(from *node) (b backlog) {
	sends, receives := map[*node]int64{}, map[*node]int64{}
	for _, g := range o.groups {
		if !o.burdens(g, from) {
			continue
		}
		cost := o.copyCost(g) - g.copied()
		targets := o.targetsOf(g, from)
		if pieces := o.piecesOf(g, targets); slices.Contains(g.nodes, from) && (pieces > 1 || g.inSplit) {
			b.splits += time.Duration(pieces)*(splitCost+moveCost) + o.moveTime(cost)
			continue
		}
		if g.bytes <= diskspace.TinyReplica {
			b.tiny++
			continue
		}
		if slices.Contains(g.nodes, from) {
			b.large++
		}
		b.busiest = max(b.busiest, cost, 1)
		if g.leader != from { // otherwise it is not known yet who will send
			sends[g.leader] += cost
			b.busiest = max(b.busiest, sends[g.leader])
		}
		for _, to := range targets {
			receives[to] += cost / int64(len(targets))
			b.busiest = max(b.busiest, receives[to])
		}
	}
	return b
}

// copied estimates how many bytes of a moving raft group have arrived. A node reports only the sum of its transfers.
func (g *raftGroup) copied() int64 {
	for i, n := range g.nodes {
		if g.isNew(g.Replicas[i]) && n.disk.arriving > 0 {
			return int64(float64(g.bytes) * min(float64(n.disk.staged)/float64(n.disk.arriving), 1))
		}
	}
	return 0
}

func (o *operator) copyCost(g *raftGroup) int64 {
	cost := g.bytes
	for _, p := range g.partitions {
		if o.facts.AdaptiveRate && p.bytes > 0 && g.bytes > diskspace.TinyReplica {
			cost += fileCost
		}
	}
	return cost
}

// targetsOf returns the nodes that get, or may get, the replica that leaves a node.
func (o *operator) targetsOf(g *raftGroup, from *node) (targets []*node) {
	if slices.Contains(g.nodes, from) {
		return o.candidatesFor(g.nodes)
	}
	for i, n := range g.nodes {
		if g.isNew(g.Replicas[i]) {
			targets = append(targets, n)
		}
	}
	return targets
}

// piecesOf returns into how many pieces a raft group is split to fit on some nodes, at most.
func (o *operator) piecesOf(g *raftGroup, targets []*node) int {
	if slices.ContainsFunc(targets, func(n *node) bool { return o.accepts(n, g.weight(), g.footprint()) }) {
		return 1
	}
	return max(min(len(targets), g.weight()), 1)
}

// moveTime returns how long one node takes to send or receive so many bytes of new replicas.
func (o *operator) moveTime(bytes int64) time.Duration {
	rate := o.facts.Rate
	if rate <= 0 {
		rate = unlimitedRate
	}
	return moveCost + scale(time.Second, bytes, rate)
}

// scale returns d × times ÷ over.
func scale(d time.Duration, times, over int64) time.Duration {
	const longest = 1 << 60
	return time.Duration(min(float64(d)*float64(times)/float64(over), longest))
}

// seconds rounds up: 0 means that nothing is known.
func seconds(d time.Duration) int64 { return int64((d + time.Second - 1) / time.Second) }
