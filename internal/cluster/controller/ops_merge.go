package controller

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// stepMerge runs one merge after another, until none is left of those that the operation asks for.
func (o *operator) stepMerge(op *cluster.Op, begun bool) {
	if op.Cancel {
		o.end(op, cluster.OpCancelled, "no further merge is started")
		return
	}
	merges, why := o.mergesOf(op, begun)
	if why = cmp.Or(o.cannotMerge(), why); why != "" {
		if o.end(op, cluster.OpRefused, why); begun {
			op.State = cluster.OpFailed
		}
		return
	}
	if !begun {
		o.begin(op, 0, 0)
	}
	progress := *cmp.Or(op.Progress, &cluster.Progress{})
	progress.Total = max(progress.Total, len(merges))
	progress.Done, op.Progress = progress.Total-len(merges), &progress
	if i := slices.IndexFunc(o.groups, func(g *raftGroup) bool { return g.inSplit }); i >= 0 {
		op.Reason = fmt.Sprintf("waits: %s is in a split or merge", o.groups[i].ID)
		return
	}
	if len(merges) == 0 {
		o.end(op, cluster.OpDone, "nothing is left to merge")
		return
	}
	inUse := o.inUse()
	for _, sources := range merges {
		why := ""
		for _, g := range sources {
			why = cmp.Or(why, o.notReady(g, inUse))
		}
		if op.Reason = "waits: " + why; why == "" {
			op.Reason = ""
			o.afterOps(func() { o.merge(sources, "an operator asked for it") })
			return
		}
	}
}

// mergesOf returns the merges that are left of an operation, or why it is impossible.
func (o *operator) mergesOf(op *cluster.Op, begun bool) (merges [][]*raftGroup, why string) {
	if len(op.Shards) > 0 {
		return o.mergeOfNamed(op.Shards, begun)
	}
	if t, ok := o.view.Topics.Lookup(op.Topic); !ok && op.Topic != "" {
		return nil, fmt.Sprintf("there is no topic %s", op.Topic)
	} else if ok && !o.sharesGroups(op.Topic, t) {
		return nil, fmt.Sprintf("topic %s cannot join shards: it is internal, or has fewer than three replicas, chosen replicas or raftsman.shared=false", op.Topic)
	}
	solos := slices.DeleteFunc(slices.Clone(o.groups), func(g *raftGroup) bool {
		topic := g.ID.Topic()
		return g.ID.IsShard() || len(g.Replicas) == 0 || g.partitions[0].stray || g.Recovered != nil ||
			!op.AllTopics && topic != op.Topic || !o.sharesGroups(topic, o.view.Topics.Get(topic))
	})
	return append(bundles(solos), o.surplus(func(*raftGroup) bool { return true })...), ""
}

func (o *operator) mergeOfNamed(shards []int32, begun bool) (merges [][]*raftGroup, why string) {
	var sources []*raftGroup
	var gone int32
	partitions, bytes, manifests := 0, int64(0), int64(0)
	for _, shard := range shards {
		switch g := o.shard(shard); {
		case g == nil && !begun:
			return nil, fmt.Sprintf("there is no shard %d: see raftsman shard list", shard)
		case g == nil || len(g.partitions) == 0:
			gone = shard
		case len(sources) > 0 && g.layout() != sources[0].layout():
			return nil, fmt.Sprintf("%s and %s differ in their nodes or preferred leader: use raftsman shard move first", sources[0].ID, g.ID)
		default:
			sources, partitions, bytes = append(sources, g), partitions+len(g.partitions), bytes+g.bytes
			manifests += g.status.ManifestBytes
		}
	}
	// The operation's own merge holds all its sources until they are empty.
	if i := slices.IndexFunc(sources, func(g *raftGroup) bool { return !g.inSplit }); gone != 0 && i >= 0 {
		return nil, fmt.Sprintf("shard %d was emptied or merged without %s: see raftsman shard list, and name the shards again", gone, sources[i].ID)
	}
	if len(sources) < 2 {
		return nil, ""
	}
	if partitions > maxShardPartitions || bytes > maxShardBytes {
		return nil, fmt.Sprintf("a shard holds at most %d partitions and %d GiB: name fewer shards", maxShardPartitions, maxShardBytes>>30)
	}
	if manifests >= maxManifestBytes && !sources[0].inSplit {
		return nil, fmt.Sprintf("the shards' manifests have %d MiB, and a shard splits at %d MiB: name fewer shards", manifests>>20, maxManifestBytes>>20)
	}
	return [][]*raftGroup{sources}, ""
}

// afterOps runs a planner, and has its changes written after the operations, in the order of their
// replica ids.
func (o *operator) afterOps(planner func()) {
	mark := len(o.changes)
	planner()
	o.changed, o.changes = append(o.changed, o.changes[mark:]...), o.changes[:mark]
}
