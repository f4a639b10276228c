package controller

import (
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// followShards updates the copies of each shard's placement in the assignments of its partitions.
func followShards(w *world) {
	for _, p := range w.inShards {
		switch {
		case w.isDeleted(p) || w.view.IsBroken(p.tp):
		case p.group == nil:
			w.blocked(p.tp, fmt.Sprintf("the key of shard %d is missing; restore it from the nodes: raftsman cluster restore-metadata", p.Shard))
		case !p.SameAs(p.group.Placement):
			w.assignTo(p, p.group)
		}
	}
}

// assignTo plans an assignment that names a shard and copies its placement.
func (w *world) assignTo(p *partition, shard *raftGroup) {
	p.Assignment, p.group = p.In(shard.RaftGroup), shard
	w.changes = append(w.changes, Change{Kind: cluster.Follow, TP: p.tp, Assignment: p.Assignment, Revision: p.ModRevision, Reason: "its shard has changed"})
}

// partitionsUpToDate reports whether followShards has nothing left to do for a raft group.
func (g *raftGroup) partitionsUpToDate() bool {
	return !slices.ContainsFunc(g.partitions, func(p *partition) bool { return p.Generation != g.Generation })
}

// retireShards deletes each shard that is empty according to both the assignments and its leader.
func retireShards(w *world) {
	for _, g := range w.shards {
		if !g.touched && len(g.partitions) == 0 && g.status.Partitions == 0 && g.settled() && len(w.view.Broken) == 0 {
			w.changes = append(w.changes, g.change(cluster.Retire, "it has no partitions"))
			g.touched = true
		}
	}
}
