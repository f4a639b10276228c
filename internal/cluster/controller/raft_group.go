package controller

import (
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// raftGroup is a raft group with what its leader reports. Planners that move replicas or
// leaderships see only raft groups.
type raftGroup struct {
	cluster.RaftGroup              // without replicas for a partition that is not placed yet
	partitions        []*partition // according to the assignments
	nodes             []*node      // of Replicas
	pinned            bool         // an operator or the topic's creator chose its nodes
	pinnedWhole       bool         // the balancer may not split partitions off either
	closed            bool         // a shard gets no new partitions
	touched           bool         // no further planner may change it in this plan
	blocked           bool         // a planner has reported that it cannot change it
	unraised          bool         // it counts in world.unraised
	inSplit           bool         // it is the source or the new shard of a split

	leader  *node               // nil if none is known
	status  cluster.ShardStatus // a partition's own raft group has only Term, Moving and Lagging
	seen    bool                // the leader has seen the current placement
	bytes   int64
	growths growths
	outlook outlook

	next []cluster.Replica // what this plan changes Replicas to, or nil
}

// weight is how many partitions the raft group counts for in a node's load.
func (g *raftGroup) weight() int { return max(len(g.partitions), 1) }

// example names one of the raft group's partitions for a message, or else the raft group.
func (g *raftGroup) example() fmt.Stringer {
	if len(g.partitions) == 0 {
		return g.ID
	}
	return g.partitions[0].tp
}

// change returns a change of the raft group that is conditional on its current revision.
func (g *raftGroup) change(kind cluster.ChangeKind, reason string) Change {
	return Change{Kind: kind, RaftGroup: g.RaftGroup, Revision: g.ModRevision, Reason: reason}
}

// settled reports whether the raft group's actual replicas are those of its placement.
func (g *raftGroup) settled() bool { return g.leader != nil && g.seen && !g.status.Moving }

// voters returns the replicas that vote now, as far as the controller knows.
func (g *raftGroup) voters() []cluster.Replica {
	if g.settled() || len(g.Former) == 0 {
		return g.Replicas
	}
	return g.Former
}

// former returns Placement.Former for the next change. If no leader has seen the last change, its
// progress is unknown, so the result has both its old and its new replicas.
func (g *raftGroup) former() []cluster.Replica {
	if g.leader != nil && g.seen || len(g.Former) == 0 {
		return slices.Clone(g.voters())
	}
	all := slices.Clone(g.Replicas)
	for _, r := range g.Former {
		if !hasNode(all, r.Node) {
			all = append(all, r)
		}
	}
	return all
}

// isNew reports whether one of the raft group's replicas belongs to a change that is not complete.
func (g *raftGroup) isNew(r cluster.Replica) bool {
	return !g.settled() && len(g.Former) > 0 && !hasID(g.Former, r.ID)
}

// drops reports whether this plan replaces a replica.
func (g *raftGroup) drops(r cluster.Replica) bool { return g.next != nil && !hasID(g.next, r.ID) }

func hasID(rs []cluster.Replica, id uint64) bool {
	return slices.ContainsFunc(rs, func(r cluster.Replica) bool { return r.ID == id })
}

func hasNode(rs []cluster.Replica, id int32) bool {
	return slices.ContainsFunc(rs, func(r cluster.Replica) bool { return r.Node == id })
}

// readStatus finds each raft group's leader and takes over what that node reports. Of several
// claims the highest term wins, and then the lowest node id.
func (w *world) readStatus() {
	for _, n := range w.order {
		if !n.up {
			continue
		}
		s := w.view.Status[n.id]
		n.freed = s.Freed
		n.paused = s.Paused
		for shard, status := range s.Shards {
			if g := w.shard(shard); g != nil {
				g.claim(n, status)
			}
		}
		for topic, terms := range s.Leads {
			if len(w.solos[topic]) == 0 {
				continue
			}
			moving := slices.Clone(s.Moving[topic])
			slices.Sort(moving)
			for index, term := range terms {
				if g := w.solo(topic, index); g != nil {
					_, moves := slices.BinarySearch(moving, index)
					g.claim(n, cluster.ShardStatus{Term: term, Moving: moves, Lagging: s.Lagging[topic][index]})
				}
			}
		}
	}
	for _, g := range w.groups {
		leader := int32(-1)
		if g.leader != nil {
			leader = g.leader.id
			g.leader.leading += g.weight()
			g.seen = w.view.Status[leader].Assignments >= g.ModRevision
		}
		if !g.ID.IsShard() {
			g.bytes, g.growths = setSizes(g.partitions, w.view.Status[leader])
			continue
		}
		s := w.index.shards[g.ID.Shard()]
		if s.sizedBy != leader {
			s.bytes, s.growths = setSizes(g.partitions, w.view.Status[leader])
			s.sizedBy = leader
		}
		g.bytes, g.growths = s.bytes, s.growths
	}
}

// setSizes gives partitions their reported sizes and growth, and returns the sums.
func setSizes(partitions []*partition, reported cluster.NodeStatus) (sum int64, grown growths) {
	var bytes, growth map[int32]int64
	for i, p := range partitions {
		if i == 0 || p.tp.Topic != partitions[i-1].tp.Topic {
			bytes, growth = reported.Bytes[p.tp.Topic], reported.Growth[p.tp.Topic]
		}
		size := max(bytes[p.tp.Partition], 0)
		if p.topic != nil {
			p.topic.bytes += size - p.bytes
		}
		p.bytes = size
		p.growth = cluster.GrowthOf(p.bytes, growth[p.tp.Partition])
		sum += p.bytes
		grown.add(p.growths())
	}
	return sum, grown
}

func (g *raftGroup) claim(n *node, status cluster.ShardStatus) {
	if g.leader == nil || status.Term > g.status.Term {
		g.leader, g.status = n, status
	}
}
