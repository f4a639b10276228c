package cluster

import (
	"errors"
	"fmt"
	"slices"
	"time"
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
}

// Split says which partitions a new shard takes over from another one on the same nodes.
type Split struct {
	From       int32            `json:"from"`
	Partitions []SplitPartition `json:"partitions"` // sorted by slot
	At         time.Time        `json:"at"`
}

// SplitPartition is a partition that moves to the new shard, where it keeps its slot.
type SplitPartition struct {
	Slot      uint32 `json:"slot"`
	TopicID   string `json:"topic_id"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

// TP names the partition.
func (m SplitPartition) TP() TopicPartition { return TopicPartition{m.Topic, m.Partition} }

func (s *Split) check(into int32) error {
	last := uint32(0)
	for _, m := range s.Partitions {
		if m.Slot <= last || m.Partition < 0 {
			return fmt.Errorf("split: slot %d does not fit", m.Slot)
		}
		last = m.Slot
	}
	if s.From < 1 || s.From >= into || last == 0 {
		return errors.New("split: it needs partitions, and an older shard to take them from")
	}
	return nil
}

// SplitInto returns the new shard that a partition is leaving for, or 0.
func (v *View) SplitInto(tp TopicPartition) int32 {
	a := v.Assignments[tp]
	for shard, into := range v.Shards {
		if s := into.Split; s != nil && s.From == a.Shard && slices.Contains(s.Partitions, SplitPartition{a.Slot, a.TopicID, tp.Topic, tp.Partition}) {
			return shard
		}
	}
	return 0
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

// PartitionsOf returns the sorted names of a raft group's partitions, including those that it is
// taking over in a split.
func (v *View) PartitionsOf(id RaftGroupID) (names []string) {
	for tp, a := range v.Assignments {
		if a.RaftGroupID(tp) == id {
			names = append(names, tp.String())
		}
	}
	if g, _ := v.RaftGroup(id); g.Split != nil {
		for _, p := range g.Split.Partitions {
			names = append(names, p.TP().String())
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
