package controller

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
)

// A merge is a split with several sources, which give up all their partitions. It changes no node's load.

const (
	// A merged shard has at most a quarter of what closes or splits a shard.
	mergedPartitions, mergedBytes = maxShardPartitions / 4, maxShardBytes / 4
	// mergeDelay is how long a shard must have kept its placement before the balancer merges it.
	mergeDelay = 30 * time.Second
)

// merge plans a new shard with all partitions of the sources.
func (w *world) merge(sources []*raftGroup, reason string) {
	plan := new(cluster.Split)
	for _, g := range sources {
		for _, p := range g.partitions {
			m := p.leaver()
			m.Slot, m.FromShard, m.FromSlot = uint32(len(plan.Partitions)+1), p.Shard, p.Slot
			plan.Partitions = append(plan.Partitions, m)
		}
	}
	w.takeOver(sources, plan, uint32(len(plan.Partitions)+1), fmt.Sprintf("it merges %s, because %s", plan.Origin(), reason))
}

// retireMerged deletes the sources of a merge that is ending. Their leaders have confirmed at its start
// that they had no other partitions, and may be lost by now.
func (w *world) retireMerged(split *cluster.Split) {
	if !split.IsMerge() || len(w.view.Broken) > 0 {
		return
	}
	sources := split.Sources()
	for _, g := range w.shards {
		if sources[g.ID] != nil && len(g.partitions) == 0 && !w.view.IsDeleted(g.ID) {
			w.changes = append(w.changes, g.change(cluster.Retire, "it was merged"))
		}
	}
}

// cannotMerge returns why the cluster merges nothing, or "".
func (w *world) cannotMerge() string {
	switch {
	case w.view.Level.Level < featurelevel.Merges:
		return fmt.Sprintf("merges need feature level %d: upgrade all nodes, then raise the level (see raftsman cluster level)", featurelevel.Merges)
	case w.facts.ShardsPerNode <= 0:
		return "the controller makes no shards: it runs with --shards-per-node 0 or --raft-store boltdb"
	case w.ids.next >= math.MaxInt32/2:
		return "the numbers of shards are used up"
	}
	return ""
}

// notReady returns why a raft group cannot be sealed for a merge now, or "".
func (w *world) notReady(g *raftGroup, inUse map[*raftGroup]bool) string {
	switch {
	case g.touched || inUse[g] || !g.partitionsUpToDate():
		return fmt.Sprintf("%s is being changed", g.ID)
	case !w.whole(g):
		return fmt.Sprintf("%s needs a leader and all its replicas in sync", g.ID)
	case g.ID.IsShard() && g.status.Partitions != len(g.partitions):
		return fmt.Sprintf("%s has %d partitions, and %d assignments name it", g.ID, g.status.Partitions, len(g.partitions))
	case slices.ContainsFunc(g.nodes, func(n *node) bool { return n.state != cluster.StateReady }):
		return fmt.Sprintf("a node of %s is not ready, or its disk is full", g.ID)
	case slices.ContainsFunc(g.partitions, func(p *partition) bool { return p.stray || w.isDeleted(p) || w.view.IsBroken(p.tp) }):
		return fmt.Sprintf("a partition of %s is being deleted, or has an invalid key", g.ID)
	}
	return ""
}

// inUse returns the raft groups that unfinished operations act on. A merge would undo their splits.
func (w *world) inUse() map[*raftGroup]bool {
	groups := map[*raftGroup]bool{}
	for _, op := range w.view.Ops {
		switch {
		case op.State.Final():
		case op.Kind == cluster.OpMove || op.Kind == cluster.OpTransfer:
			groups[w.groupOf(&op)] = true
		case op.Kind == cluster.OpReplicationFactor:
			for _, p := range w.index.topics[op.Topic] {
				groups[p.group] = true
			}
		}
	}
	return groups
}

// layout is the same for raft groups with the same nodes and preferred leader.
func (g *raftGroup) layout() string {
	ids := make([]int32, len(g.Replicas))
	for i, r := range g.Replicas {
		ids[i] = r.Node
	}
	slices.Sort(ids[1:])
	return fmt.Sprint(ids)
}

// bundles packs raft groups into sets that one merge can take, the smallest raft groups first. Those that
// an operator has placed are kept apart, so that the balancer can still move the others.
func bundles(groups []*raftGroup) (all [][]*raftGroup) {
	type kind struct {
		layout string
		pinned bool
	}
	type bundle struct {
		index, partitions int
		bytes             int64
	}
	slices.SortStableFunc(groups, func(a, b *raftGroup) int { return cmp.Or(a.weight()-b.weight(), cmp.Compare(a.bytes, b.bytes)) })
	open := map[kind]*bundle{}
	for _, g := range groups {
		k := kind{g.layout(), g.pinned}
		b := open[k]
		if b == nil || len(all[b.index]) == cluster.MaxSources || b.partitions+g.weight() > mergedPartitions || b.bytes+g.bytes > mergedBytes {
			b = &bundle{index: len(all)}
			open[k], all = b, append(all, nil)
		}
		all[b.index], b.partitions, b.bytes = append(all[b.index], g), b.partitions+g.weight(), b.bytes+g.bytes
	}
	return all
}

// surplus returns the merges that bring each node towards leading ShardsPerNode shards of each replication
// factor. It considers only small, quiet shards for which accept is true.
func (w *world) surplus(accept func(*raftGroup) bool) (merges [][]*raftGroup) {
	type home struct {
		leader *node
		factor int
	}
	// Placement does not count pinned shards, so it would create again what was merged because of them.
	all, unpinned := map[home]int{}, map[home]int{}
	for _, g := range w.shards {
		if h := (home{g.nodes[0], len(g.nodes)}); len(g.partitions) > 0 {
			if all[h]++; !g.pinned {
				unpinned[h]++
			}
		}
	}
	byNumber := map[int32]bool{} // an operator has placed these by their number, which a merge would change
	for _, op := range w.view.Ops {
		byNumber[op.Shard] = true
	}
	candidates := slices.DeleteFunc(slices.Clone(w.shards), func(g *raftGroup) bool {
		return all[home{g.nodes[0], len(g.nodes)}] <= w.facts.ShardsPerNode || byNumber[g.ID.Shard()] || !w.mergeable(g) || !accept(g)
	})
	for _, b := range bundles(candidates) {
		h, count := home{b[0].nodes[0], len(b[0].nodes)}, unpinned
		if b[0].pinned {
			count = all
		}
		if n := min(len(b), count[h]-w.facts.ShardsPerNode+1); n > 1 {
			if merges, all[h] = append(merges, b[:n]), all[h]-(n-1); !b[0].pinned {
				unpinned[h] -= n - 1
			}
		}
	}
	return merges
}

// mergedWith returns the shards that the balancer will merge a raft group with, including itself.
func (w *world) mergedWith(g *raftGroup) []*raftGroup {
	if w.merges == nil {
		w.merges = map[*raftGroup][]*raftGroup{}
		for _, sources := range w.surplus(func(*raftGroup) bool { return w.cannotMerge() == "" }) {
			for _, source := range sources {
				w.merges[source] = sources
			}
		}
	}
	if sources := w.merges[g]; sources != nil {
		return sources
	}
	return []*raftGroup{g}
}

// mergeable reports whether a shard may be merged although nobody has named it. A recovered one may not,
// because its quarantined replicas are deleted with it.
func (w *world) mergeable(g *raftGroup) bool {
	return len(g.partitions) > 0 && len(g.partitions) < mergedPartitions && g.Recovered == nil && !g.status.Busy && len(g.status.Hot) == 0 && g.status.ManifestBytes < maxManifestBytes/4 &&
		!slices.ContainsFunc(g.partitions, func(p *partition) bool { return w.view.Topics.Get(p.tp.Topic).Unshared() })
}

// mergeSurplus starts one merge. The caller has found the cluster balanced, so no split or merge is running.
func mergeSurplus(w *world) {
	if w.cannotMerge() != "" {
		return
	}
	inUse := w.inUse()
	merges := w.surplus(func(g *raftGroup) bool { return !w.facts.Young[g.ID.Shard()] && w.notReady(g, inUse) == "" })
	if len(merges) > 0 {
		w.merge(merges[0], "their leader has more shards than it needs")
	}
}

// ages notes since when each shard has had its placement, as far as this controller has seen.
type ages map[int32]age

type age struct {
	generation int64
	since      time.Time
}

// young takes in a view. It returns Facts.Young, and the time until that next shrinks, or 0.
func (a ages) young(v *cluster.View, now time.Time) (young map[int32]bool, next time.Duration) {
	maps.DeleteFunc(a, func(shard int32, was age) bool { return v.Shards[shard].Generation != was.generation })
	young = map[int32]bool{}
	for shard, g := range v.Shards {
		if _, ok := a[shard]; !ok {
			a[shard] = age{g.Generation, now}
		}
		if left := mergeDelay - now.Sub(a[shard].since); left > 0 {
			young[shard], next = true, min(cmp.Or(next, left), left)
		}
	}
	return young, next
}
