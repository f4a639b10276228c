package controller

import (
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// followShards updates the copies of each shard's placement in the assignments of its partitions.
func followShards(w *world) {
	for _, p := range w.partitions {
		switch {
		case p.Shard == 0 || w.isDeleted(p) || w.view.IsBroken(p.tp):
		case p.group == nil:
			w.blocked(p.tp, fmt.Sprintf("the key of shard %d is missing; restore it from the nodes: raftsman cluster restore-metadata", p.Shard))
		case !p.SameAs(p.group.Placement):
			w.assignTo(p, p.group)
		}
	}
}

// assignTo plans an assignment that names a shard and copies its placement.
func (w *world) assignTo(p *partition, shard *raftGroup) {
	p.Assignment, p.group, w.index.open[p.tp.Topic] = p.In(shard.RaftGroup), shard, true
	w.changes = append(w.changes, Change{Kind: cluster.Follow, TP: p.tp, Assignment: p.Assignment, Revision: p.ModRevision, Reason: "its shard has changed"})
}

// partitionsUpToDate reports whether followShards has nothing left to do for a raft group.
func (g *raftGroup) partitionsUpToDate() bool {
	return !slices.ContainsFunc(g.partitions, func(p *partition) bool { return p.Generation != g.Generation })
}

// retireShards deletes each shard that is empty according to both the assignments and its leader.
func retireShards(w *world) {
	w.retire(func(g *raftGroup) bool { return g.status.Partitions == 0 && g.settled() })
}

// retireAbandoned deletes the empty shards that will never have a leader to confirm that.
func retireAbandoned(w *world) { w.retire(w.abandoned) }

// retire deletes the shards that no assignment names. That alone is not enough, because a missing key
// must delete nothing.
func (w *world) retire(confirmed func(*raftGroup) bool) {
	for _, g := range w.shards {
		if !g.touched && len(g.partitions) == 0 && len(w.view.Broken) == 0 && confirmed(g) {
			w.changes = append(w.changes, g.change(cluster.Retire, "it has no partitions"))
			g.touched = true
		}
	}
}

// abandoned reports whether a shard is defunct and can never regain a majority, because too many of
// its nodes were decommissioned or have returned with an empty disk.
func (w *world) abandoned(g *raftGroup) bool {
	lost := 0
	for i, n := range g.nodes {
		if !w.live(g.Replicas[i]) && (n.up || n.wish == cluster.WishDecommissioned) {
			lost++
		}
	}
	return 2*lost >= len(g.nodes) && w.defunct(g)
}

// defunct reports whether a shard has neither partitions nor a majority, so that a decommission need
// not wait for it. It is false while a key is invalid or an assignment is lost, since that might name
// the shard.
func (w *world) defunct(g *raftGroup) bool {
	if len(g.partitions) > 0 || g.inSplit || g.leader != nil || 2*w.lives(g.Replicas) > len(g.Replicas) || len(w.view.Broken) > 0 {
		return false
	}
	return !slices.ContainsFunc(w.partitions, func(p *partition) bool {
		return len(p.Replicas) == 0 && p.tp.Partition < w.view.Topics.Get(p.tp.Topic).Placed
	})
}
