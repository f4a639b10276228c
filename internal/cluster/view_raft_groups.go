package cluster

import (
	"iter"
	"slices"
)

// RaftGroup looks a raft group up. It returns the zero value if the view has no key for it.
func (v *View) RaftGroup(id RaftGroupID) (g RaftGroup, ok bool) {
	if a, ok := v.Assignments.Lookup(id.tp); ok && a.RaftGroupID(id.tp) == id {
		return RaftGroup{ID: id, Placement: a.Placement}, true
	}
	g, ok = v.Shards[id.shard]
	return g, ok
}

// RaftGroupOf returns the raft group that a partition is assigned to.
func (v *View) RaftGroupOf(tp TopicPartition) RaftGroupID {
	return v.Assignments.Get(tp).RaftGroupID(tp)
}

// RaftGroups yields all raft groups, in no order.
func (v *View) RaftGroups() iter.Seq[RaftGroup] {
	return func(yield func(RaftGroup) bool) {
		for tp, a := range v.Assignments.InShard(0) {
			if !yield(RaftGroup{ID: a.RaftGroupID(tp), Placement: a.Placement}) {
				return
			}
		}
		for _, g := range v.Shards {
			if !yield(g) {
				return
			}
		}
	}
}

// Placements yields the placements of all raft groups, and their copies in assignments. The copies
// still name the replicas of a shard whose key is missing.
func (v *View) Placements() iter.Seq[Placement] {
	return func(yield func(Placement) bool) {
		for _, a := range v.Assignments.All() {
			if !yield(a.Placement) {
				return
			}
		}
		for _, g := range v.Shards {
			if !yield(g.Placement) {
				return
			}
		}
	}
}

// HasOwner reports whether the view has the shard, or the topic that owns the raft group. The
// partition's assignment may be missing.
func (v *View) HasOwner(id RaftGroupID) bool {
	if t, ok := v.Topics.Lookup(id.tp.Topic); ok {
		return t.ID == id.topicID
	}
	_, ok := v.Shards[id.shard]
	return ok
}

// IsDeleted reports whether a tombstone names the shard, or the topic that owns the raft group.
func (v *View) IsDeleted(id RaftGroupID) bool {
	_, deleted := v.Deleted[id.Ref().TombstoneID]
	return deleted
}

// IsInvalid is IsBroken for a raft group.
func (v *View) IsInvalid(id RaftGroupID) bool {
	return len(v.Broken) > 0 && (v.Broken[Keys{}.RaftGroup(id)] != "" || v.IsBroken(id.tp))
}

// Moving reports whether a partition's replicas differ from its assignment, according to the last
// status of its leader.
func (v *View) Moving(tp TopicPartition) bool {
	s, led := v.leaderStatus(func(s NodeStatus) uint64 { return s.Leads[tp.Topic][tp.Partition] })
	return led && (s.Assignments < v.Assignments.Get(tp).ModRevision || slices.Contains(s.Moving[tp.Topic], tp.Partition))
}

// RaftGroupMoving is Moving for a raft group.
func (v *View) RaftGroupMoving(id RaftGroupID) bool {
	if !id.IsShard() {
		return v.Moving(id.tp)
	}
	s, led := v.leaderStatus(func(s NodeStatus) uint64 { return s.Shards[id.shard].Term })
	return led && (s.Assignments < v.Shards[id.shard].ModRevision || s.Shards[id.shard].Moving)
}

// leaderStatus returns the status that claims the highest term.
func (v *View) leaderStatus(term func(NodeStatus) uint64) (leader NodeStatus, ok bool) {
	var highest uint64
	for _, s := range v.Status {
		if t := term(s); t > highest {
			leader, highest = s, t
		}
	}
	return leader, highest > 0
}

// Holders returns the nodes that have assigned replicas, or former ones that a move still needs.
func (v *View) Holders() map[int32]bool {
	nodes := make(map[int32]bool)
	add := func(p Placement, moving func() bool) {
		for _, r := range p.Replicas {
			nodes[r.Node] = true
		}
		for _, r := range p.Former {
			if !nodes[r.Node] && moving() {
				nodes[r.Node] = true
			}
		}
	}
	for node := range v.Assignments.replicas.all() {
		nodes[node] = true
	}
	for _, g := range v.Shards {
		add(g.Placement, func() bool { return v.RaftGroupMoving(g.ID) })
	}
	for node := range v.Assignments.formers.all() {
		if !nodes[node] { // only then can a partition add one
			for tp, a := range v.Assignments.All() {
				add(a.Placement, func() bool { return v.Moving(tp) })
			}
			break
		}
	}
	return nodes
}
