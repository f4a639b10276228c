package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// MaxSources bounds the raft groups in one merge.
const MaxSources = 32

// Split says which partitions a new shard takes over from raft groups on the same nodes.
type Split struct {
	// From is the only source, in which the partitions have the same slots. It is 0 in a merge, where each
	// partition names its source.
	From       int32            `json:"from"`
	Partitions []SplitPartition `json:"partitions"` // sorted by slot
	At         time.Time        `json:"at"`
}

// SplitPartition is a partition with its slot in the new shard.
type SplitPartition struct {
	Slot      uint32 `json:"slot"`
	TopicID   string `json:"topic_id"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// FromShard and FromSlot are stored in a merge only. They are 0 for a partition's own raft group.
	FromShard int32  `json:"from_shard,omitempty"`
	FromSlot  uint32 `json:"from_slot,omitempty"`
}

// TP names the partition.
func (m SplitPartition) TP() TopicPartition { return TopicPartition{m.Topic, m.Partition} }

// IsMerge reports whether the partitions name their sources.
func (s *Split) IsMerge() bool { return s.From == 0 }

// Sources returns the partitions that leave each raft group, with FromSlot set and sorted by it.
func (s *Split) Sources() map[RaftGroupID][]SplitPartition {
	sources := make(map[RaftGroupID][]SplitPartition)
	for _, p := range s.Partitions {
		if !s.IsMerge() {
			p.FromShard, p.FromSlot = s.From, p.Slot
		}
		id := Assignment{TopicID: p.TopicID, Shard: p.FromShard}.RaftGroupID(p.TP())
		sources[id] = append(sources[id], p)
	}
	for _, partitions := range sources {
		slices.SortFunc(partitions, func(a, b SplitPartition) int { return cmp.Compare(a.FromSlot, b.FromSlot) })
	}
	return sources
}

// Origin names the sources for a message.
func (s *Split) Origin() string {
	var names []string
	for id := range s.Sources() {
		names = append(names, id.String())
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

func (s *Split) check(into int32) error {
	last := uint32(0)
	for _, m := range s.Partitions {
		if m.Slot <= last || m.Partition < 0 {
			return fmt.Errorf("split: slot %d does not fit", m.Slot)
		}
		last = m.Slot
	}
	if last == 0 {
		return errors.New("split: it needs partitions, and an older shard to take them from")
	}
	for id, partitions := range s.Sources() {
		if id.shard < 0 || id.shard >= into {
			return fmt.Errorf("split: %s is not an older shard", id)
		}
		for i, p := range partitions {
			if id.IsShard() == (p.FromSlot == 0) || i > 0 && p.FromSlot == partitions[i-1].FromSlot {
				return fmt.Errorf("split: slot %d of %s does not fit", p.FromSlot, id)
			}
		}
	}
	return nil
}

// Inherits reports whether the raft group was created by a split or merge. Its Initial then names a
// replica that never exists, so that none begins an empty raft group.
func (g RaftGroup) Inherits() bool {
	return len(g.Initial) == 1 && g.Initial[0].ID+1 == uint64(g.ID.shard)
}

// SplitInto returns the new shard that a partition is leaving for and its slot there, or zeros.
func (v *View) SplitInto(tp TopicPartition) (shard int32, slot uint32) {
	a := v.Assignments.Get(tp)
	for shard, into := range v.Shards {
		if into.Split == nil || shard <= a.Shard {
			continue
		}
		for _, p := range into.Split.Partitions {
			if p.TopicID == a.TopicID && p.TP() == tp {
				return shard, p.Slot
			}
		}
	}
	return 0, 0
}

func (o *Op) checkMerge() error {
	switch distinct := slices.Compact(slices.Sorted(slices.Values(o.Shards))); {
	case o.Shard != 0 || o.Topic != "" && o.AllTopics || len(o.Shards) > 0 && (o.Topic != "" || o.AllTopics):
		return errors.New(`merge takes at most one of "shards", "topic" and "all_topics"`)
	case o.Topic != "":
		return ValidateTopicName(o.Topic)
	case len(o.Shards) == 1 || len(o.Shards) > MaxSources || len(distinct) < len(o.Shards):
		return fmt.Errorf("merge needs 2 to %d different shards, or none", MaxSources)
	}
	return nil
}
