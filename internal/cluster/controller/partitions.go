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
	pinned             bool       // an operator chose its nodes
	reordered          bool       // this plan changes its order of followers
	bytes              int64
}

func (w *world) isDeleted(p *partition) bool {
	if !w.assignsDeleted {
		return false
	}
	_, deleted := w.view.Deleted[p.TopicID]
	return deleted
}

// assignmentLists keeps each topic's assignments from one plan to the next, because looking all of them up
// would take most of a plan's time. A nil value keeps nothing.
type assignmentLists struct {
	view   cluster.View
	topics map[string][]cluster.Assignment
}

func (l *assignmentLists) follow(v *cluster.View) {
	if l == nil {
		return
	}
	if l.topics == nil {
		l.topics = map[string][]cluster.Assignment{}
	} else {
		for name := range v.Topics.ChangedSince(l.view.Topics) {
			delete(l.topics, name)
		}
		for tp := range v.Assignments.ChangedSince(l.view.Assignments) {
			delete(l.topics, tp.Topic)
		}
	}
	l.view.Topics, l.view.Assignments = v.Topics, v.Assignments
}

func (l *assignmentLists) of(v *cluster.View, topic string, partitions int32) []cluster.Assignment {
	if l != nil && l.topics[topic] != nil {
		return l.topics[topic]
	}
	list := make([]cluster.Assignment, partitions)
	for i := range partitions {
		list[i] = v.Assignments.Get(cluster.TopicPartition{Topic: topic, Partition: i})
	}
	if l != nil {
		l.topics[topic] = list
	}
	return list
}

// findPartitions lists the partitions. It has to sort them only if there are strays.
func (w *world) findPartitions() {
	placed := 0
	w.facts.lists.follow(w.view)
	for name, topic := range w.view.Topics.All() {
		values, all := make([]partition, topic.Partitions), make([]*partition, topic.Partitions)
		for i, a := range w.facts.lists.of(w.view, name, topic.Partitions) {
			values[i] = partition{tp: cluster.TopicPartition{Topic: name, Partition: int32(i)}, Assignment: a}
			if all[i] = &values[i]; len(all[i].Replicas) > 0 {
				placed++
			}
		}
		w.topics[name] = all
	}
	if placed < w.view.Assignments.Len() {
		for tp, a := range w.view.Assignments.All() {
			if tp.Partition >= w.view.Topics.Get(tp.Topic).Partitions {
				w.topics[tp.Topic] = append(w.topics[tp.Topic], &partition{tp: tp, Assignment: a, stray: true})
			}
		}
		for _, all := range w.topics {
			slices.SortFunc(all, func(a, b *partition) int { return cmp.Compare(a.tp.Partition, b.tp.Partition) })
		}
	}
	w.partitions = make([]*partition, 0, placed)
	for _, name := range slices.Sorted(maps.Keys(w.topics)) {
		w.partitions = append(w.partitions, w.topics[name]...)
	}
}

// findGroups lists the raft groups, and links them with their partitions.
func (w *world) findGroups() {
	for _, shard := range slices.Sorted(maps.Keys(w.view.Shards)) {
		w.shards = append(w.shards, &raftGroup{RaftGroup: w.view.Shards[shard]})
	}
	var alone []*partition
	for _, p := range w.partitions {
		if p.Shard == 0 {
			alone = append(alone, p)
		} else if p.group, w.inShards = w.shard(p.Shard), append(w.inShards, p); p.group != nil {
			p.group.partitions = append(p.group.partitions, p)
		}
	}
	w.addSolos(alone)
	w.groups = append(w.groups, w.shards...)
	for _, g := range w.groups {
		g.touched = g.touched || w.view.IsDeleted(g.ID) || w.view.IsInvalid(g.ID)
	}
	w.holdSplits()
}

// addSolos gives each partition its own raft group, with a few allocations for all of them.
func (w *world) addSolos(partitions []*partition) {
	values, first := make([]raftGroup, len(partitions)), 0
	w.groups = make([]*raftGroup, len(partitions), len(partitions)+len(w.shards))
	for i, p := range partitions {
		g := &values[i]
		g.ID, g.Placement, g.partitions = cluster.SoloID(p.tp, p.TopicID), p.Placement, partitions[i:i+1:i+1]
		g.pinned = asWanted(w.view.Topics.Get(p.tp.Topic).Replicas[p.tp.Partition], p.Replicas)
		// A node that does not know the topic could not serve a stray, so it stays where it is.
		g.touched = p.stray || len(p.Replicas) == 0
		if p.group, w.groups[i] = g, g; i+1 == len(partitions) || partitions[i+1].tp.Topic != p.tp.Topic {
			w.solos[p.tp.Topic], first = w.groups[first:i+1], i+1
		}
	}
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
	if want >= 0 && int(want) < len(sorted) && key(sorted[want]) == want {
		return sorted[want] // the usual case: no number is missing
	}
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
