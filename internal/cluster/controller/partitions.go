package controller

import (
	"cmp"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// partition is a partition of a topic, or an assignment that no topic accounts for.
type partition struct {
	tp                 cluster.TopicPartition
	cluster.Assignment            // zero if the partition is not placed
	group              *raftGroup // nil if the key of its shard is missing
	stray              bool       // its topic is gone, or has fewer partitions
	bytes              int64
}

func (w *world) isDeleted(p *partition) bool {
	_, deleted := w.view.Deleted[p.TopicID]
	return deleted
}

// findPartitions lists the partitions. It has to sort them only if there are strays.
func (w *world) findPartitions() {
	placed := 0
	for name, topic := range w.view.Topics {
		all := make([]*partition, topic.Partitions)
		for i := range topic.Partitions {
			tp := cluster.TopicPartition{Topic: name, Partition: i}
			if all[i] = (&partition{tp: tp, Assignment: w.view.Assignments[tp]}); len(all[i].Replicas) > 0 {
				placed++
			}
		}
		w.topics[name] = all
	}
	if placed < len(w.view.Assignments) {
		for tp, a := range w.view.Assignments {
			if tp.Partition >= w.view.Topics[tp.Topic].Partitions {
				w.topics[tp.Topic] = append(w.topics[tp.Topic], &partition{tp: tp, Assignment: a, stray: true})
			}
		}
		for _, all := range w.topics {
			slices.SortFunc(all, func(a, b *partition) int { return cmp.Compare(a.tp.Partition, b.tp.Partition) })
		}
	}
	for _, name := range slices.Sorted(maps.Keys(w.topics)) {
		w.partitions = append(w.partitions, w.topics[name]...)
	}
}

// findGroups lists the raft groups, and links them with their partitions.
func (w *world) findGroups() {
	for _, shard := range slices.Sorted(maps.Keys(w.view.Shards)) {
		w.shards = append(w.shards, &raftGroup{RaftGroup: w.view.Shards[shard]})
	}
	for _, p := range w.partitions {
		if p.Shard != 0 {
			p.group, w.inShards = w.shard(p.Shard), append(w.inShards, p)
		} else {
			p.group = &raftGroup{
				RaftGroup: cluster.RaftGroup{ID: p.RaftGroupID(p.tp), Placement: p.Placement},
				pinned:    asWanted(w.view.Topics[p.tp.Topic].Replicas[p.tp.Partition], p.Replicas),
				// A node that does not know the topic could not serve a stray, so it stays where it is.
				touched: p.stray || len(p.Replicas) == 0,
			}
			w.groups, w.solos[p.tp.Topic] = append(w.groups, p.group), append(w.solos[p.tp.Topic], p.group)
		}
		if p.group != nil {
			p.group.partitions = append(p.group.partitions, p)
		}
	}
	w.groups = append(w.groups, w.shards...)
	for _, g := range w.groups {
		g.touched = g.touched || w.view.IsDeleted(g.ID) || w.view.IsInvalid(g.ID)
	}
	w.holdSplits()
}

// find returns a partition, or nil.
func (w *world) find(tp cluster.TopicPartition) *partition {
	return search(w.topics[tp.Topic], tp.Partition, func(p *partition) int32 { return p.tp.Partition })
}

// solo returns a partition's own raft group, or nil.
func (w *world) solo(topic string, index int32) *raftGroup {
	return search(w.solos[topic], index, func(g *raftGroup) int32 { return g.partitions[0].tp.Partition })
}

// shard returns a shard, or nil.
func (w *world) shard(number int32) *raftGroup {
	return search(w.shards, number, func(g *raftGroup) int32 { return g.ID.Shard() })
}

func search[T any](sorted []*T, want int32, key func(*T) int32) *T {
	if i, ok := slices.BinarySearchFunc(sorted, want, func(t *T, want int32) int { return cmp.Compare(key(t), want) }); ok {
		return sorted[i]
	}
	return nil
}

// groupOf returns the raft group that a move or transfer acts on, or nil.
func (w *world) groupOf(op *cluster.Op) *raftGroup {
	if p := w.find(op.TP()); p != nil {
		return p.group
	}
	return w.shard(op.Shard)
}

// groupsOf returns a topic's raft groups in order, and the topic's partitions in each.
func (w *world) groupsOf(topic string) (groups []*raftGroup, partitions map[*raftGroup][]*partition) {
	partitions = map[*raftGroup][]*partition{}
	for _, p := range w.topics[topic] {
		if g := p.group; g != nil {
			if partitions[g] == nil {
				groups = append(groups, g)
			}
			partitions[g] = append(partitions[g], p)
		}
	}
	return groups, partitions
}

// eachPlacement is View.Placements in a fixed order.
func (w *world) eachPlacement(visit func(*cluster.Placement)) {
	for _, p := range w.partitions {
		visit(&p.Placement)
	}
	for _, g := range w.shards {
		visit(&g.Placement)
	}
}
