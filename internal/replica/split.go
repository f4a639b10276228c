package replica

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// While a new shard has a Split, its replica here waits until this node's replicas of all sources have
// sealed the partitions, and starts with their data. copies.go handles a node that misses this.

// followSplits tells each open replica what it is to seal.
func (r *Manager) followSplits(v *cluster.View) {
	bySource := make(map[cluster.RaftGroupID][]partition.Split)
	for _, g := range slices.AppendSeq(r.knownFromSeals(v), maps.Values(v.Shards)) {
		if g.Split == nil || v.IsDeleted(g.ID) {
			continue
		}
		sources := g.Split.Sources()
		if !g.Split.IsMerge() {
			g.Split = &cluster.Split{From: g.Split.From} // the seal has the partitions already
		}
		plan, err := json.Marshal(g)
		if err != nil {
			panic(fmt.Sprintf("BUG: encode a shard: %v", err)) // it was decoded from JSON
		}
		for source, partitions := range sources {
			split := partition.Split{Into: g.ID.Shard(), Plan: plan}
			for _, p := range partitions {
				split.Partitions = append(split.Partitions, partition.Identity{Slot: p.FromSlot, TopicID: p.TopicID, Topic: p.Topic, Index: p.Partition})
			}
			bySource[source] = append(bySource[source], split)
		}
	}
	for _, o := range r.Replicas() {
		o.WantSealed(bySource[o.RaftGroup])
	}
}

// raftGroups yields the raft groups of a view, and those of knownFromSeals.
func (r *Manager) raftGroups(v *cluster.View) iter.Seq[cluster.RaftGroup] {
	return func(yield func(cluster.RaftGroup) bool) {
		for _, g := range r.knownFromSeals(v) {
			if r.locate(g.Replicas); !yield(g) {
				return
			}
		}
		v.RaftGroups()(yield)
	}
}

// knownFromSeals returns the new shards that a seal describes and the view lacks. Once any source has
// sealed, a split or merge thus continues without etcd.
func (r *Manager) knownFromSeals(v *cluster.View) (all []cluster.RaftGroup) {
	for _, o := range r.Replicas() {
		for _, seal := range o.Seals() {
			g := cluster.RaftGroup{ID: cluster.ShardID(seal.Into)}
			known := v.HasOwner(g.ID) || isOver(v, o.RaftGroup, seal) || slices.ContainsFunc(all, func(other cluster.RaftGroup) bool { return other.ID == g.ID })
			if known || json.Unmarshal(seal.Plan, &g) != nil || g.Split == nil {
				continue // without a readable plan, the new shard waits for its key in etcd
			}
			if len(g.Split.Partitions) == 0 {
				for _, p := range seal.Partitions {
					g.Split.Partitions = append(g.Split.Partitions, cluster.SplitPartition{Slot: p.Slot, TopicID: p.TopicID, Topic: p.Topic, Partition: p.Index})
				}
			}
			all = append(all, g)
		}
	}
	return all
}

// isOver reports whether the view is newer than a seal, and assigns none of its partitions to the source.
// A new replica replays old seals, whose shards may have been retired and forgotten since.
func isOver(v *cluster.View, source cluster.RaftGroupID, seal partition.Seal) bool {
	return source.IsShard() && int64(seal.Into) < v.ReplicaIDs.Next && !slices.ContainsFunc(seal.Partitions, func(p partition.Identity) bool {
		tp := cluster.TopicPartition{Topic: p.Topic, Partition: p.Index}
		return v.Assignments.Get(tp).TopicID == p.TopicID && v.RaftGroupOf(tp) == source
	})
}

// sealedSources returns the replicas that have sealed partitions for a new shard, with the argument for
// their HandOff, and the new slots of deleted partitions. sources is empty until all have sealed.
func (r *Manager) sealedSources(g cluster.RaftGroup) (sources map[*Replica]map[uint32]uint32, deleted []uint32) {
	v, sources := r.view(), make(map[*Replica]map[uint32]uint32)
	for id, partitions := range g.Split.Sources() {
		slots := make(map[uint32]uint32)
		for _, p := range partitions {
			if _, gone := v.Deleted[p.TopicID]; gone {
				deleted = append(deleted, p.Slot)
			} else {
				slots[p.FromSlot] = p.Slot
			}
		}
		if len(slots) == 0 {
			continue
		}
		sealed := slices.DeleteFunc(r.openOf(id), func(o *Replica) bool {
			return !slices.ContainsFunc(o.Seals(), func(seal partition.Seal) bool { return seal.Into == g.ID.Shard() })
		})
		if len(sealed) == 0 {
			return nil, nil
		}
		sources[sealed[0]] = slots
	}
	return sources, deleted
}

// takeOver gives a new shard's replica its first state, and reports whether the sources were ready.
func (r *Manager) takeOver(g cluster.RaftGroup, replica uint64) (bool, error) {
	sources, deleted := r.sealedSources(g)
	if len(sources) == 0 {
		return false, nil
	}
	// The replica's file comes first, so that the links are deleted with the shard even if it never opens.
	f, err := r.found(g, replica)
	if err == nil {
		err = snapshotAll(slices.Collect(maps.Keys(sources)))
	}
	for source, slots := range sources {
		if err == nil {
			err = source.HandOff(f, slots)
		}
	}
	if errors.Is(err, partition.ErrNotSealed) || errors.Is(err, partition.ErrStaging) || errors.Is(err, partition.ErrNoSnapshot) {
		return false, nil
	}
	var manifest []byte
	if err == nil {
		manifest, err = f.Finish(deleted)
	}
	if err == nil {
		// All replicas need the same term in their first snapshot. In a merge they may have read different
		// seals, because a source whose topics were deleted is left out.
		term := f.Term
		if g.Split.IsMerge() {
			term = 1
		}
		err = r.host.BeginAbove(replica, ReplicaIDs(g.Replicas), term, f.Term, manifest)
	}
	if err != nil {
		return false, fmt.Errorf("take partitions over from %s: %w", g.Split.Origin(), err)
	}
	r.log.Info("a new shard has taken partitions over", g.ID.LogAttrs("replica", replica, "from", g.Split.Origin())...)
	return true, nil
}

// found creates the directory of a new shard's replica.
func (r *Manager) found(g cluster.RaftGroup, replica uint64) (*partition.Founding, error) {
	return &partition.Founding{FS: r.segments.FS, Dir: r.ReplicaDir(replica), Shard: g.ID.Shard()}, r.store(fileOf(g.ID, replica))
}

// snapshotAll takes the snapshots concurrently, so that they share syncs.
func snapshotAll(replicas []*Replica) error {
	var all errgroup.Group
	for _, o := range replicas {
		all.Go(func() error {
			if o.Group().Snapshot() == nil {
				return nil
			}
			return o.Group().Snapshot() // the first fails if another partition is removed meanwhile
		})
	}
	return all.Wait()
}

// assignedShard returns the shard that a partition is assigned to, 0 for its own raft group. ok is false
// if it has no assignment.
func assignedShard(v *cluster.View, p partition.Identity) (shard int32, ok bool) {
	a := v.Assignments.Get(cluster.TopicPartition{Topic: p.Topic, Partition: p.Index})
	return a.Shard, a.TopicID == p.TopicID
}

// takenOver reports whether a shard has a partition whose assignment still names an earlier raft group.
func takenOver(v *cluster.View, shard int32, p partition.Identity) bool {
	assigned, ok := assignedShard(v, p)
	return ok && assigned < shard && topicExists(v, p)
}

// released reports whether a partition's assignment names a later shard. The controller writes that
// only after the new shard has committed an entry.
func released(v *cluster.View, shard int32, p partition.Identity) bool {
	assigned, ok := assignedShard(v, p)
	return ok && assigned > shard
}
