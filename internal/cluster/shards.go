package cluster

import (
	"errors"
	"slices"
)

// ShardStatus is what a shard's leader reports about it.
type ShardStatus struct {
	Term       uint64  `json:"term"`
	Partitions int     `json:"partitions"`
	Moving     bool    `json:"moving,omitempty"`  // see NodeStatus.Moving
	Lagging    []int32 `json:"lagging,omitempty"` // nodes whose replicas are not in sync
	// ManifestBytes is the size of its last snapshot, rounded down to a MiB.
	ManifestBytes int64 `json:"manifest_bytes,omitempty"`
	// Hot are the slots of partitions that are busy enough for a shard of their own.
	Hot []uint32 `json:"hot,omitempty"`
	// Busy says that the shard takes too many bytes to be merged.
	Busy bool `json:"busy,omitempty"`
	// Overloaded says that two shards would carry more. This one keeps a core of its leader busy, which has
	// another to spare, or its writes wait for earlier entries to commit.
	Overloaded bool `json:"overloaded,omitempty"`
	// Stopped says that the leader can apply no more entries. It leads only while no other replica can.
	Stopped bool `json:"stopped,omitempty"`
}

func loadShard(g *RaftGroup, k parsedKey, it item) error {
	g.ID, g.ModRevision = ShardID(k.id), it.modRevision
	// A shard's key has the format of an assignment.
	a, err := decode(it.value, (*Assignment).check)
	if a.TopicID != g.ID.Ref().TombstoneID || a.Shard != 0 || g.NextSlot < 1 {
		return errors.New("its topic_id, shard or next_slot does not fit a shard")
	}
	if err == nil && g.Split != nil {
		return g.Split.check(k.id)
	}
	return err
}

// MovesShard says whether a shard that the node leads is not settled.
func (s NodeStatus) MovesShard() bool {
	for _, shard := range s.Shards {
		if shard.Moving {
			return true
		}
	}
	return false
}

// Members returns a raft group's partitions in no order, including those that it is taking over.
func (v *View) Members(id RaftGroupID) (all []SplitPartition) {
	for tp, a := range v.Assignments.InShard(id.Shard()) {
		if a.RaftGroupID(tp) == id {
			all = append(all, SplitPartition{Slot: a.Slot, TopicID: a.TopicID, Topic: tp.Topic, Partition: tp.Partition})
		}
	}
	if g, _ := v.RaftGroup(id); g.Split != nil {
		for _, p := range g.Split.Partitions {
			if v.RaftGroupOf(p.TP()) != id {
				all = append(all, p)
			}
		}
	}
	return all
}

// PartitionsOf returns the sorted names of Members.
func (v *View) PartitionsOf(id RaftGroupID) (names []string) {
	for _, p := range v.Members(id) {
		names = append(names, p.TP().String())
	}
	slices.Sort(names)
	return names
}

// ShardSettled reports whether a registered node leads a shard, with the replicas of its placement.
func (v *View) ShardSettled(shard int32) bool {
	s, led := v.leaderStatus(func(s NodeStatus) uint64 { return s.Shards[shard].Term })
	_, registered := v.Nodes[s.Node]
	return led && registered && !v.RaftGroupMoving(ShardID(shard))
}
