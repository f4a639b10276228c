package cluster

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A shard is a raft group that partitions share. It is placed, moved and deleted as a partition
// is, so inside the program it goes by a TopicPartition and a topic id that no topic can have.
// Its key has an Assignment, of which the keys of its members have a copy.

// ShardTopic stands for the topic of all shards. The partition is a shard's number.
const ShardTopic = "#shard"

const shardIDPrefix = "shard-"

// ShardTP names a shard.
func ShardTP(shard int32) TopicPartition { return TopicPartition{ShardTopic, shard} }

// ShardTopicID is what a shard's replicas and its tombstone have in place of a topic id.
func ShardTopicID(shard int32) string { return shardIDPrefix + strconv.Itoa(int(shard)) }

// IsShardID tells a ShardTopicID from the id of a topic.
func IsShardID(topicID string) bool { return strings.HasPrefix(topicID, shardIDPrefix) }

// IsShard says whether it names a shard.
func (tp TopicPartition) IsShard() bool { return tp.Topic == ShardTopic }

// key is that of its assignment, below the base.
func (tp TopicPartition) key() string { return Keys{}.Assignment(tp) }

// ShardStatus is what a shard's leader says of it.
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
	From       int32         `json:"from"`
	Partitions []ShardMember `json:"partitions"` // by slot
	At         time.Time     `json:"at"`
}

// ShardMember is a partition in a shard. A split does not change its slot.
type ShardMember struct {
	Slot      uint32 `json:"slot"`
	TopicID   string `json:"topic_id"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

// TP names the partition.
func (m ShardMember) TP() TopicPartition { return TopicPartition{m.Topic, m.Partition} }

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
		if s := into.Split; s != nil && s.From == a.Shard && slices.Contains(s.Partitions, ShardMember{a.Slot, a.TopicID, tp.Topic, tp.Partition}) {
			return shard
		}
	}
	return 0
}

func (a *Assignment) checkShard(shard int32) error {
	if a.TopicID != ShardTopicID(shard) || a.Shard != 0 || a.NextSlot < 1 {
		return errors.New("its topic_id, shard or next_slot does not fit a shard")
	}
	if a.Split != nil {
		if err := a.Split.check(shard); err != nil {
			return err
		}
	}
	return a.check()
}

// Following returns a member's assignment with the replicas of its shard's.
func (a Assignment) Following(shard Assignment) Assignment {
	shard.TopicID, shard.Shard, shard.Slot, shard.NextSlot, shard.ModRevision = a.TopicID, a.Shard, a.Slot, 0, a.ModRevision
	shard.Split = nil
	return shard
}

// Assigned returns the assignment of a partition or a shard.
func (v *View) Assigned(tp TopicPartition) (a Assignment, ok bool) {
	if tp.IsShard() {
		a, ok = v.Shards[tp.Partition]
	} else {
		a, ok = v.Assignments[tp]
	}
	return a, ok
}

// GroupOf returns a partition's shard, or the partition if it has a raft group to itself.
func (v *View) GroupOf(tp TopicPartition) TopicPartition {
	if shard := v.Assignments[tp].Shard; shard != 0 {
		return ShardTP(shard)
	}
	return tp
}

// AllAssigned yields the assignments of all partitions and shards.
func (v *View) AllAssigned() iter.Seq2[TopicPartition, Assignment] {
	return func(yield func(TopicPartition, Assignment) bool) {
		for tp, a := range v.Assignments {
			if !yield(tp, a) {
				return
			}
		}
		for shard, a := range v.Shards {
			if !yield(ShardTP(shard), a) {
				return
			}
		}
	}
}

// Groups yields the assignments of all raft groups: of shards, and of partitions that are in none.
func (v *View) Groups() iter.Seq2[TopicPartition, Assignment] {
	return func(yield func(TopicPartition, Assignment) bool) {
		for tp, a := range v.AllAssigned() {
			if a.Shard == 0 && !yield(tp, a) {
				return
			}
		}
	}
}

// Knows says whether the view has a partition's topic under that id, or the shard.
func (v *View) Knows(tp TopicPartition, topicID string) bool {
	if tp.IsShard() {
		return v.Shards[tp.Partition].TopicID == topicID
	}
	return v.Topics[tp.Topic].ID == topicID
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

// PartitionsOf names the partitions of a shard, sorted, with those that it is taking over.
func (v *View) PartitionsOf(shard int32) (names []string) {
	if shard == 0 {
		return nil
	}
	for tp, a := range v.Assignments {
		if a.Shard == shard {
			names = append(names, tp.String())
		}
	}
	if split := v.Shards[shard].Split; split != nil {
		for _, m := range split.Partitions {
			names = append(names, m.TP().String())
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
