package controller

import (
	"cmp"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// partition is a partition of a topic, or an assignment that no topic accounts for. It outlives
// a plan, so only assignTo may leave it changed.
type partition struct {
	tp                 cluster.TopicPartition
	cluster.Assignment            // zero if the partition is not placed
	group              *raftGroup // nil if the key of its shard is missing
	stray              bool       // its topic is gone, or has fewer partitions
	reordered          bool       // this plan changes its order of followers
	listedIn           int32      // its shard in the view, which a planner does not change
	bytes              int64
	growth             int64       // that retention will allow
	topic              *topicIndex // nil if the topic has no other partition
}

func (w *world) isDeleted(p *partition) bool {
	if !w.assignsDeleted {
		return false
	}
	_, deleted := w.view.Deleted[p.TopicID]
	return deleted
}

// findGroups lists the raft groups and the open topics' partitions, and links them with each other.
func (w *world) findGroups() {
	x := w.index
	w.open = x.follow(w.view)
	for number, s := range x.shards {
		s.group = raftGroup{RaftGroup: w.view.Shards[number], partitions: slices.Clip(s.partitions)}
	}
	for _, number := range slices.Sorted(maps.Keys(w.view.Shards)) {
		w.shards = append(w.shards, &x.shards[number].group)
	}
	w.addSolos(x.shard(0).partitions)
	w.groups = append(w.groups, w.shards...)
	for _, name := range w.open {
		for _, p := range x.topics[name] {
			if w.partitions = append(w.partitions, p); p.Shard != 0 {
				p.group = w.shard(p.Shard)
			}
		}
		if w.atRest(name) {
			delete(x.open, name)
		}
	}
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
	if p := w.index.find(op.TP()); p != nil {
		return p.group
	}
	return w.shard(op.Shard)
}

// groupsOf returns a topic's raft groups in order, and the topic's partitions in each.
func (w *world) groupsOf(topic string) (groups []*raftGroup, partitions map[*raftGroup][]*partition) {
	partitions = map[*raftGroup][]*partition{}
	for _, p := range w.index.topics[topic] {
		if g := p.group; g != nil {
			if partitions[g] == nil {
				groups = append(groups, g)
			}
			partitions[g] = append(partitions[g], p)
		}
	}
	return groups, partitions
}

// eachPlacement visits the placements of all raft groups, and the copies that may differ from them.
func (w *world) eachPlacement(visit func(*cluster.Placement)) {
	for _, p := range w.partitions {
		visit(&p.Placement)
	}
	for _, g := range w.groups {
		visit(&g.Placement)
	}
}
