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
	// splitSyncTimeout is how long a split waits for live replicas that have not taken the partitions
	// over. Afterwards they have to fetch them from the leader.
	splitSyncTimeout = 30 * time.Second
	// maxManifestBytes is the size of a shard's snapshot at which it is split.
	maxManifestBytes = 4 << 20
)

// holdSplits keeps the other planners from shards in a split.
func (w *world) holdSplits() {
	for _, g := range w.shards {
		if g.Split == nil || w.view.IsDeleted(g.ID) {
			continue
		}
		g.touched, g.inSplit, w.pending = true, true, true
		for id, partitions := range g.Split.Sources() {
			if source := cmp.Or(w.shard(id.Shard()), w.solo(id.Topic(), partitions[0].Partition)); source != nil && source.ID == id {
				source.touched, source.inSplit = true, true
			}
		}
	}
}

// split plans a new shard for some partitions of source. If that has to wait, it returns the reason.
func (w *world) split(source *raftGroup, partitions []*partition, reason string) string {
	// A seal cannot be undone, so a majority must be able to write the new shard.
	withRoom := slices.DeleteFunc(slices.Clone(source.Replicas), func(r cluster.Replica) bool { return w.nodes[r.Node].state == cluster.StateFull })
	switch {
	case source.touched || !source.settled():
		return fmt.Sprintf("%s is being changed, or has no leader", source.ID)
	case 2*w.fits(source, source.Replicas) <= len(source.nodes):
		return fmt.Sprintf("most replicas of %s are down or not in sync", source.ID)
	case 2*w.fits(source, withRoom) <= len(source.nodes):
		return fmt.Sprintf("%s cannot be split because too many of its disks are full; free space there first", source.ID)
	case w.ids.next > math.MaxInt32-cluster.MaxReplicas:
		return "the numbers of shards are used up"
	}
	plan := &cluster.Split{From: source.ID.Shard()}
	for _, p := range partitions {
		plan.Partitions = append(plan.Partitions, p.leaver())
	}
	slices.SortFunc(plan.Partitions, func(a, b cluster.SplitPartition) int { return cmp.Compare(a.Slot, b.Slot) })
	w.takeOver([]*raftGroup{source}, plan, source.NextSlot,
		fmt.Sprintf("it takes %d of the %d partitions of %s, because %s", len(partitions), len(source.partitions), source.ID, reason))
	return ""
}

func (p *partition) leaver() cluster.SplitPartition {
	return cluster.SplitPartition{Slot: p.Slot, TopicID: p.TopicID, Topic: p.tp.Topic, Partition: p.tp.Partition}
}

// takeOver plans the new shard of a split or merge, on the nodes of its sources.
func (w *world) takeOver(sources []*raftGroup, plan *cluster.Split, nextSlot uint32, reason string) {
	nobody := sources[0].Replicas[0] // see RaftGroup.Inherits
	nobody.ID = w.ids.take()
	a := cluster.Placement{Replicas: slices.Clone(sources[0].Replicas), Initial: []cluster.Replica{nobody}, Epoch: w.view.Meta.Epoch}
	for i := range a.Replicas {
		a.Replicas[i].ID = w.ids.take()
	}
	c := Change{Kind: cluster.PlaceShard, CounterRevision: w.ids.revision, NewIDs: len(a.Replicas), Reason: reason}
	for _, source := range sources {
		// A partition's epoch and generation never fall.
		a.Epoch, a.Generation = max(a.Epoch, source.Epoch), max(a.Generation, source.Generation+1)
		source.touched, source.inSplit, c.Sources = true, true, append(c.Sources, source.RaftGroup)
	}
	plan.At = w.facts.clusterNow().UTC().Truncate(time.Millisecond)
	c.RaftGroup = cluster.RaftGroup{ID: cluster.ShardID(int32(a.Replicas[0].ID)), Placement: a, NextSlot: nextSlot, Split: plan}
	w.changes, w.pending = append(w.changes, c), true
}

// followSplits hands partitions to their new shards, and ends the splits that have done so.
func followSplits(w *world) {
	for _, into := range w.shards {
		if into.Split == nil || w.view.IsDeleted(into.ID) || w.view.IsInvalid(into.ID) {
			continue
		}
		switch left, known := w.leaving(into); {
		case len(left) > 0 && w.tookOver(into):
			for _, m := range left {
				p := w.index.find(m.TP())
				p.Slot = m.Slot
				w.assignTo(p, into)
			}
		case len(left) > 0 || !known:
		case len(into.partitions) == 0:
			w.changes = append(w.changes, into.change(cluster.Retire, "its partitions were deleted"))
		default:
			w.retireMerged(into.Split)
			c := into.change(cluster.Replace, "it has taken its partitions over")
			c.RaftGroup.Split = nil
			w.changes = append(w.changes, c)
		}
	}
}

// leaving returns the partitions of a split that are still assigned to the source. known is false if
// an assignment is missing or invalid.
func (w *world) leaving(into *raftGroup) (left []cluster.SplitPartition, known bool) {
	known = true
	for _, m := range into.Split.Partitions {
		_, dead := w.view.Deleted[m.TopicID]
		switch p := w.index.find(m.TP()); {
		case dead:
		case p == nil || p.TopicID != m.TopicID || w.view.IsBroken(p.tp):
			known = false
		case p.Shard < into.ID.Shard():
			left = append(left, m)
		}
	}
	return left, known
}

// tookOver reports whether a new shard is safe without the source's copies of its partitions.
func (w *world) tookOver(g *raftGroup) bool {
	return g.settled() && (w.fits(g, g.Replicas) == w.lives(g.Replicas) || w.facts.clusterNow().Sub(g.Split.At) > splitSyncTimeout)
}

// splitLarge halves the shards that have outgrown their bounds or are overloaded, and splits hot partitions off.
func splitLarge(w *world) {
	for _, g := range w.shards {
		switch {
		case len(g.partitions) < 2 || g.touched || !w.whole(g):
		case g.bytes > maxShardBytes:
			w.split(g, half(g.partitions, func(m *partition) int64 { return m.bytes + 1 }), "that has grown too large")
		case g.status.ManifestBytes >= maxManifestBytes:
			w.split(g, half(g.partitions, func(*partition) int64 { return 1 }), "that has too many producers or segments")
		case len(g.status.Hot) > 0:
			if i := slices.IndexFunc(g.partitions, func(m *partition) bool { return slices.Contains(g.status.Hot, m.Slot) }); i >= 0 {
				w.split(g, g.partitions[i:i+1], "it is busy enough to be alone")
			}
		case g.status.Overloaded && g.status.Busy: // one that is not Busy would be merged again
			w.split(g, half(g.partitions, func(m *partition) int64 { return m.bytes + 1 }), "that one's writes wait for its core or for its commits")
		}
	}
}

// half returns some of at least two partitions, with about half of their size.
func half(partitions []*partition, size func(*partition) int64) (some []*partition) {
	partitions = slices.Clone(partitions)
	slices.SortStableFunc(partitions, func(a, b *partition) int { return cmp.Compare(size(b), size(a)) })
	lead := int64(0)
	for _, m := range partitions {
		if lead <= 0 {
			some, lead = append(some, m), lead+size(m)
		} else {
			lead -= size(m)
		}
	}
	return some
}
