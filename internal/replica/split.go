package replica

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// While a new shard has a Split, its replica here waits until this node's replica of the source has
// sealed the partitions, and starts with their data. A replica that is opened after the split starts
// empty, and catches up like any follower.

// splitsOf returns what each shard is to seal.
func splitsOf(v *cluster.View) map[int32][]partition.Split {
	bySource := make(map[int32][]partition.Split)
	for into, a := range v.Shards {
		if a.Split == nil || v.IsDeleted(a.ID) {
			continue
		}
		split, from := partition.Split{Into: into}, a.Split.From
		for _, p := range a.Split.Partitions {
			split.Partitions = append(split.Partitions, partition.Identity{Slot: p.Slot, TopicID: p.TopicID, Topic: p.Topic, Index: p.Partition})
		}
		a.Split = &cluster.Split{From: from}
		var err error
		if split.Plan, err = json.Marshal(a); err != nil {
			panic(fmt.Sprintf("BUG: encode an assignment: %v", err)) // it was decoded from JSON
		}
		bySource[from] = append(bySource[from], split)
	}
	return bySource
}

// raftGroups yields the raft groups of a view, and the new shards that are known only from a seal in
// their source's log. A split that has started thus continues without etcd.
func (r *Manager) raftGroups(v *cluster.View) iter.Seq[cluster.RaftGroup] {
	return func(yield func(cluster.RaftGroup) bool) {
		for g := range v.RaftGroups() {
			if !yield(g) {
				return
			}
		}
		for _, s := range r.openShards() {
			for _, seal := range s.shard.Seals() {
				g := cluster.RaftGroup{ID: cluster.ShardID(seal.Into)}
				if v.HasOwner(g.ID) || json.Unmarshal(seal.Plan, &g) != nil {
					continue // without a readable plan, the new shard waits for its key in etcd
				}
				if r.locate(g.Replicas); !yield(g) {
					return
				}
			}
		}
	}
}

// takeOver gives a new shard's replica its first state, and reports whether the source was ready.
func (r *Manager) takeOver(g cluster.RaftGroup, replica uint64) (bool, error) {
	shard := g.ID.Shard()
	for _, source := range r.openShards() {
		if source.RaftGroup.Shard() != g.Split.From {
			continue
		}
		manifest, term, err := source.shard.HandOff(shard, r.ReplicaDir(replica))
		if errors.Is(err, partition.ErrNoSnapshot) {
			if err = source.Group().Snapshot(); err == nil {
				manifest, term, err = source.shard.HandOff(shard, r.ReplicaDir(replica))
			}
		}
		if errors.Is(err, partition.ErrNotSealed) || errors.Is(err, partition.ErrStaging) || errors.Is(err, partition.ErrNoSnapshot) {
			continue
		}
		if err == nil {
			err = r.host.Begin(replica, ReplicaIDs(g.Replicas), term, manifest)
		}
		if err != nil {
			return false, fmt.Errorf("split shard %d off shard %d: %w", shard, g.Split.From, err)
		}
		r.log.Info("a new shard has taken partitions over", "shard", shard, "replica", replica, "from", g.Split.From)
		return true, nil
	}
	return false, nil
}

// takenOver reports whether a shard has a partition whose assignment still names an earlier shard.
func takenOver(v *cluster.View, shard int32, p partition.Identity) bool {
	a := v.Assignments[cluster.TopicPartition{Topic: p.Topic, Partition: p.Index}]
	return a.TopicID == p.TopicID && a.Slot == p.Slot && a.Shard < shard && topicExists(v, p)
}

// released reports whether a partition's assignment names a later shard. The controller writes that
// only after the new shard has committed an entry.
func released(v *cluster.View, shard int32, p partition.Identity) bool {
	a := v.Assignments[cluster.TopicPartition{Topic: p.Topic, Partition: p.Index}]
	return a.TopicID == p.TopicID && a.Slot == p.Slot && a.Shard > shard
}
