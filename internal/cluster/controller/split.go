package controller

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
)

// A split is a new shard whose key names the partitions that it takes over. The nodes do the rest
// (docs/adr/0040). Once it has committed an entry, their assignments name it, which releases them
// in the source. Until then neither shard is changed.

const (
	// splitPatience is how long a split waits for live replicas that have not taken the partitions
	// over. Afterwards they have to fetch them from the leader.
	splitPatience = 30 * time.Second
	// maxManifestBytes is the size of a shard's snapshot from which on it is split.
	maxManifestBytes = 4 << 20
)

// holdSplits keeps the other planners from shards in a split.
func (w *world) holdSplits() {
	for i := range w.shards() {
		p := &w.shards()[i]
		if _, dead := w.view.Deleted[p.a.TopicID]; p.a.Split == nil || dead {
			continue
		}
		p.touched, p.inSplit, w.pending = true, true, true
		if source := w.find(cluster.ShardTP(p.a.Split.From)); source != nil {
			source.touched, source.inSplit = true, true
		}
	}
}

// split plans a new shard for some members of another. It returns why that has to wait, or nothing.
func (w *world) split(source *part, members []*part, reason string) string {
	switch {
	case source.touched || !source.settled():
		return fmt.Sprintf("%s is being changed, or has no leader", source.tp)
	case 2*w.fits(source, source.a.Replicas) <= len(source.nodes):
		return fmt.Sprintf("most replicas of %s are down or not in sync", source.tp)
	case w.ids.next > math.MaxInt32-cluster.MaxReplicas:
		return "the numbers of shards are used up"
	}
	plan := &cluster.Split{From: source.tp.Partition, At: w.facts.Now.UTC().Truncate(time.Millisecond)}
	for _, p := range members {
		plan.Partitions = append(plan.Partitions, cluster.ShardMember{Slot: p.a.Slot, TopicID: p.a.TopicID, Topic: p.tp.Topic, Partition: p.tp.Partition})
	}
	slices.SortFunc(plan.Partitions, func(a, b cluster.ShardMember) int { return cmp.Compare(a.Slot, b.Slot) })
	// Initial names a replica that never exists, so that none begins an empty group. The generation is
	// above the source's, which tells a later recovery of the source from an earlier one.
	nobody := source.a.Replicas[0]
	nobody.ID = w.ids.take()
	a := cluster.Assignment{
		Replicas: slices.Clone(source.a.Replicas), Initial: []cluster.Replica{nobody}, Split: plan, NextSlot: source.a.NextSlot,
		Epoch: max(w.view.Meta.Epoch, source.a.Epoch), Generation: source.a.Generation + 1,
	}
	for i := range a.Replicas {
		a.Replicas[i].ID = w.ids.take()
	}
	tp := cluster.ShardTP(int32(a.Replicas[0].ID))
	a.TopicID = cluster.ShardTopicID(tp.Partition)
	w.changes = append(w.changes, Change{
		Kind: cluster.Place, TP: tp, Assignment: a, CounterRevision: w.ids.revision, NewIDs: len(a.Replicas), SourceRevision: source.a.ModRevision,
		Reason: fmt.Sprintf("it takes %d of the %d partitions of %s, because %s", len(members), len(source.members), source.tp, reason),
	})
	source.touched, source.inSplit, w.pending = true, true, true
	return ""
}

// followSplits hands partitions to their new shards, and ends the splits that have done so.
func followSplits(w *world) {
	for i := range w.shards() {
		into := &w.shards()[i]
		if _, dead := w.view.Deleted[into.a.TopicID]; into.a.Split == nil || dead || w.view.IsBroken(into.tp) {
			continue
		}
		switch left, known := w.leaving(into.a.Split); {
		case len(left) > 0 && w.tookOver(into):
			for _, p := range left {
				p.a.Shard = into.tp.Partition
				p.a = p.a.Following(into.a)
				w.changes = append(w.changes, Change{Kind: cluster.Replace, TP: p.tp, Assignment: p.a, Revision: p.a.ModRevision, Reason: shardChanged})
			}
		case len(left) > 0 || !known:
		case len(into.members) == 0:
			w.changes = append(w.changes, Change{Kind: cluster.Retire, TP: into.tp, Revision: into.a.ModRevision, Reason: "its partitions were deleted"})
		default:
			a := into.a
			a.Split = nil
			w.changes = append(w.changes, Change{Kind: cluster.Replace, TP: into.tp, Assignment: a, Revision: a.ModRevision, Reason: "it has taken its partitions over"})
		}
	}
}

// leaving returns the partitions of a split that are still assigned to the source. known is false
// if that can't be told of all.
func (w *world) leaving(split *cluster.Split) (left []*part, known bool) {
	known = true
	for _, m := range split.Partitions {
		_, dead := w.view.Deleted[m.TopicID]
		switch p := w.find(m.TP()); {
		case dead:
		case p == nil || p.a.TopicID != m.TopicID || w.view.IsBroken(p.tp):
			known = false
		case p.a.Shard == split.From:
			left = append(left, p)
		}
	}
	return left, known
}

// tookOver says whether the source may let go of what a new shard has.
func (w *world) tookOver(p *part) bool {
	return p.settled() && (w.fits(p, p.a.Replicas) == w.lives(p.a.Replicas) || w.facts.Now.Sub(p.a.Split.At) > splitPatience)
}

// splitLarge halves the shards that have outgrown their bounds, and splits hot partitions off.
func splitLarge(w *world) {
	for i := range w.shards() {
		switch p := &w.shards()[i]; {
		case len(p.members) < 2 || p.touched || !w.whole(p):
		case p.bytes > maxShardBytes:
			w.split(p, half(p.members, func(m *part) int64 { return m.bytes + 1 }), "that has grown too large")
		case p.manifestBytes >= maxManifestBytes:
			w.split(p, half(p.members, func(*part) int64 { return 1 }), "that has too many producers or segments")
		default:
			if i := slices.IndexFunc(p.members, func(m *part) bool { return slices.Contains(p.hot, m.a.Slot) }); i >= 0 {
				w.split(p, p.members[i:i+1], "it is busy enough to be alone")
			}
		}
	}
}

// half returns some of at least two members, with about half of their size.
func half(members []*part, size func(*part) int64) (some []*part) {
	members = slices.Clone(members)
	slices.SortStableFunc(members, func(a, b *part) int { return cmp.Compare(size(b), size(a)) })
	lead := int64(0)
	for _, m := range members {
		if lead <= 0 {
			some, lead = append(some, m), lead+size(m)
		} else {
			lead -= size(m)
		}
	}
	return some
}
