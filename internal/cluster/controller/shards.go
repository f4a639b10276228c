package controller

import (
	"fmt"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// The planners work on raft groups. A shard is one part; the parts of its members have no nodes
// and no leader, and nobody but followShards, followSplits and remove decides on them.

// member says whether the part is a partition in a shard.
func (p *part) member() bool { return p.a.Shard != 0 }

// weight is the number of partitions that a group counts for.
func (p *part) weight() int { return max(len(p.members), 1) }

// partition names a group for people: a shard by one of its partitions.
func (p *part) partition() cluster.TopicPartition {
	if len(p.members) > 0 {
		return p.members[0].tp
	}
	return p.tp
}

// findShards adds the shards to the parts.
func (w *world) findShards() {
	for _, shard := range slices.Sorted(maps.Keys(w.view.Shards)) {
		tp := cluster.ShardTP(shard)
		w.strays[tp] = len(w.parts)
		w.parts = append(w.parts, part{tp: tp, a: w.view.Shards[shard]})
	}
	w.holdSplits()
}

// shards are the last parts.
func (w *world) shards() []part { return w.parts[len(w.parts)-len(w.view.Shards):] }

// shardOf returns a member's shard, or nil if its key is missing.
func (w *world) shardOf(p *part) *part { return w.find(cluster.ShardTP(p.a.Shard)) }

// hearShards takes in what the leaders of shards say.
func (w *world) hearShards() {
	for _, n := range w.order {
		for shard, s := range w.view.Status[n.id].Shards {
			if p := w.find(cluster.ShardTP(shard)); n.up && p != nil && (p.leader == nil || s.Term > p.term) {
				p.leader, p.term, p.moving, p.lagging, p.held = n, s.Term, s.Moving, s.Lagging, s.Partitions
				p.manifestBytes, p.hot = s.ManifestBytes, s.Hot
			}
		}
	}
	for i := range w.parts {
		p := &w.parts[i]
		if !p.member() {
			continue
		}
		if shard := w.shardOf(p); shard != nil {
			if shard.members = append(shard.members, p); shard.leader != nil {
				p.bytes = max(w.view.Status[shard.leader.id].Bytes[p.tp.Topic][p.tp.Partition], 0)
				shard.bytes += p.bytes
			}
		}
	}
}

// followShards renews the members' copies of their shards' assignments.
func followShards(w *world) {
	for i := range w.parts {
		p := &w.parts[i]
		if _, dead := w.view.Deleted[p.a.TopicID]; !p.member() || dead || w.view.IsBroken(p.tp) {
			continue
		}
		shard := w.shardOf(p)
		if shard == nil {
			w.blocked(p.tp, fmt.Sprintf("the key of shard %d is missing; restore it from the nodes: raftsman cluster restore-metadata", p.a.Shard))
		} else if a := shard.a; a.Epoch != p.a.Epoch || a.Generation != p.a.Generation || !slices.Equal(a.Replicas, p.a.Replicas) {
			w.changes = append(w.changes, Change{Kind: cluster.Replace, TP: p.tp, Assignment: p.a.Following(a), Revision: p.a.ModRevision, Reason: shardChanged})
		}
	}
}

const shardChanged = "its shard has changed"

// retireShards deletes the shards that have no partition, by the assignments and by their leaders.
func retireShards(w *world) {
	for i := range w.shards() {
		if p := &w.shards()[i]; !p.touched && len(p.members) == 0 && p.held == 0 && p.settled() && len(w.view.Broken) == 0 {
			w.changes = append(w.changes, Change{Kind: cluster.Retire, TP: p.tp, Revision: p.a.ModRevision, Reason: "it has no partitions"})
			p.touched = true
		}
	}
}

// groupOf returns a partition's shard, or the part itself if it is a group. It is nil if the
// shard's key is missing.
func (w *world) groupOf(p *part) *part {
	if p != nil && p.member() {
		return w.shardOf(p)
	}
	return p
}
