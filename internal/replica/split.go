package replica

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// While a new shard's assignment has a Split, its replica here begins with the members that this
// node's replica of the source has sealed, and waits for them. Afterwards it is opened empty, and
// catches up as any follower does.

func shardID(shard int32) peers.PartitionID {
	return peers.PartitionID{TopicID: cluster.ShardTopicID(shard), Index: shard}
}

// splitsOf returns what each shard is to seal.
func splitsOf(v *cluster.View) map[int32][]partition.Split {
	bySource := make(map[int32][]partition.Split)
	for into, a := range v.Shards {
		if _, deleted := v.Deleted[a.TopicID]; a.Split == nil || deleted {
			continue
		}
		split, from := partition.Split{Into: into}, a.Split.From
		for _, m := range a.Split.Partitions {
			split.Partitions = append(split.Partitions, partition.Identity{Slot: m.Slot, TopicID: m.TopicID, Topic: m.Topic, Index: m.Partition})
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

// assigned yields the groups of a view, and the new shards that only seals tell of: a split that
// has begun goes on without etcd.
func (r *Manager) assigned(v *cluster.View) iter.Seq2[cluster.TopicPartition, cluster.Assignment] {
	return func(yield func(cluster.TopicPartition, cluster.Assignment) bool) {
		for tp, a := range v.Groups() {
			if !yield(tp, a) {
				return
			}
		}
		for _, o := range r.Groups() {
			if o.Shard == nil {
				continue
			}
			for _, seal := range o.Shard.Seals() {
				var a cluster.Assignment
				if _, known := v.Shards[seal.Into]; known || json.Unmarshal(seal.Plan, &a) != nil {
					continue // without a readable plan, the new shard waits for its key in etcd
				}
				r.locate(a.Replicas)
				if !yield(cluster.ShardTP(seal.Into), a) {
					return
				}
			}
		}
	}
}

// unborn says whether a replica still has to take its members over from the source of a split.
func (r *Manager) unborn(replica uint64, a cluster.Assignment) bool {
	return a.Split != nil && a.Recovered == nil && !r.host.Holds(replica)
}

// takeOver gives a new shard's replica its first state, and reports whether the source was ready.
func (r *Manager) takeOver(shard int32, replica uint64, a cluster.Assignment) (bool, error) {
	for _, source := range r.openOf(shardID(a.Split.From)) {
		manifest, term, err := source.Shard.HandOff(shard, r.ReplicaDir(replica))
		if errors.Is(err, partition.ErrNoSnapshot) {
			if err = source.Group().Snapshot(); err == nil {
				manifest, term, err = source.Shard.HandOff(shard, r.ReplicaDir(replica))
			}
		}
		if errors.Is(err, partition.ErrNotSealed) || errors.Is(err, partition.ErrStaging) || errors.Is(err, partition.ErrNoSnapshot) {
			continue
		}
		if err == nil {
			err = r.host.Begin(replica, ReplicaIDs(a.Replicas), term, manifest)
		}
		if err != nil {
			return false, fmt.Errorf("split shard %d off shard %d: %w", shard, a.Split.From, err)
		}
		r.log.Info("a new shard has taken partitions over", "shard", shard, "replica", replica, "from", a.Split.From)
		return true, nil
	}
	return false, nil
}

// takenOver says whether a member's assignment still names an earlier shard.
func takenOver(v *cluster.View, shard int32, m partition.Identity) bool {
	tp := cluster.TopicPartition{Topic: m.Topic, Partition: m.Index}
	a := v.Assignments[tp]
	_, deleted := v.Deleted[m.TopicID]
	return a.TopicID == m.TopicID && a.Slot == m.Slot && a.Shard < shard && !deleted && v.Knows(tp, m.TopicID)
}

// released says whether a member's assignment names a later shard. The controller writes that
// only after the new shard has committed an entry.
func released(v *cluster.View, shard int32, m partition.Identity) bool {
	a := v.Assignments[cluster.TopicPartition{Topic: m.Topic, Partition: m.Index}]
	return a.TopicID == m.TopicID && a.Slot == m.Slot && a.Shard > shard
}
