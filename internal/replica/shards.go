package replica

import (
	"errors"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// shardReplica is an open replica of a shard. The shard's log adds and removes its partitions. A
// partition is indexed once the view has its topic, and thereby its settings.
type shardReplica struct {
	*Replica
	shard   *partition.Shard
	missing map[peers.PartitionID]bool // assigned, but not added yet; changed under both Manager.following and Manager.mu

	// matchesView says that at the last followShards all partitions in the shard were assigned to it, and
	// all its assignments were of existing topics. No partition is then deleted or released.
	matchesView atomic.Bool
	// These are from the last followShard, and guarded by Manager.following.
	partitions []*partition.Partition
	topics     map[string]bool             // of its assignments
	wanted     map[partition.Identity]bool // as missing
}

func (r *Manager) openShards() []*shardReplica {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.shards)
}

// removeDeleted adds a step for each shard with deleted or released partitions, and reports whether
// there is such a shard.
func (r *Manager) removeDeleted(add addStep) (some bool) {
	for _, s := range r.openShards() {
		if s.matchesView.Load() && !s.shard.EraseFailed() || !s.shard.HasDeleted() {
			continue
		}
		some = true
		add(s.RaftGroup, func() error {
			removed, err := s.shard.RemoveDeleted()
			if len(removed) > 0 {
				r.log.Info("removed partitions that were deleted or split off from a shard", s.RaftGroup.LogAttrs("replica", s.ID, "partitions", len(removed))...)
			}
			if errors.Is(err, partition.ErrStaging) {
				return nil // Reconcile is called again
			}
			return err
		})
	}
	return some
}

// followShards applies the newest view's settings, and calls followShard for the shards that need it.
func (r *Manager) followShards() {
	r.following.Lock()
	defer r.following.Unlock()
	v := r.view()
	changes, reindexed := r.advance(v), false
	for _, s := range r.openShards() {
		added := changes.added[s.RaftGroup.Shard()]
		switch intact := s.matchesView.Load() && !changes.affect(s); {
		case intact && len(added)+len(s.missing) == 0 && sameSlice(s.partitions, s.Partitions()):
		case intact && r.growShard(v, s, added):
			reindexed = r.want(s, s.partitions) || reindexed
		default:
			reindexed = r.followShard(v, s) || reindexed
		}
	}
	if reindexed {
		r.onOpened()
	}
}

// sameSlice compares immutable slices in constant time. It may miss that copies are equal.
func sameSlice[T any](a, b []T) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

// followShard passes a shard the partitions that it has yet to add, and indexes those that it has. It
// reports whether the index has changed.
func (r *Manager) followShard(v *cluster.View, s *shardReplica) bool {
	number, matches := s.RaftGroup.Shard(), true
	s.partitions, s.topics = s.Partitions(), make(map[string]bool, len(s.topics))
	missing := make(map[partition.Identity]bool, len(s.partitions))
	for tp, a := range v.Assignments.InShard(number) {
		if p := identityOf(tp, a); topicExists(v, p) {
			missing[p], s.topics[tp.Topic] = true, true
		} else {
			matches = false
		}
	}
	var present []*partition.Partition
	for _, p := range s.partitions {
		id := p.Identity()
		if matches = matches && missing[id]; missing[id] || takenOver(v, number, id) {
			delete(missing, id)
			p.ShareSettings(r.sharedSettings(id.Topic))
			present = append(present, p)
		}
	}
	s.wanted = make(map[partition.Identity]bool, len(missing)) // missing had room for all
	maps.Copy(s.wanted, missing)
	s.matchesView.Store(matches)
	return r.want(s, present)
}

// growShard does the work of followShard on a shard that matches the view, without a visit to its earlier
// partitions. It returns false, and leaves all to followShard, if more has happened than additions.
func (r *Manager) growShard(v *cluster.View, s *shardReplica, added []partition.Identity) bool {
	now, known := s.Partitions(), len(s.partitions)
	if len(now) < known || !slices.Equal(now[:known], s.partitions) {
		return false
	}
	for _, id := range added {
		if !topicExists(v, id) {
			return false
		}
		s.wanted[id], s.topics[id.Topic] = true, true
	}
	for _, p := range now[known:] {
		if !s.wanted[p.Identity()] {
			return false
		}
		delete(s.wanted, p.Identity())
		p.ShareSettings(r.sharedSettings(p.Topic()))
	}
	s.partitions = now
	return true
}

func identityOf(tp cluster.TopicPartition, a cluster.Assignment) partition.Identity {
	return partition.Identity{Slot: a.Slot, TopicID: a.TopicID, Topic: tp.Topic, Index: tp.Partition}
}

// want indexes the partitions that are present, and has the shard add the others. It reports whether the index has changed.
func (r *Manager) want(s *shardReplica, present []*partition.Partition) bool {
	var wanted []partition.Addition
	for p := range s.wanted {
		wanted = append(wanted, partition.Addition{Identity: p, SegmentBytes: r.sharedSettings(p.Topic).Get().SegmentBytes})
	}
	reindexed := r.indexShard(s, present, s.wanted)
	s.shard.Want(wanted)
	return reindexed
}

func topicExists(v *cluster.View, p partition.Identity) bool {
	_, deleted := v.Deleted[p.TopicID]
	return !deleted && v.Topics.Get(p.Topic).ID == p.TopicID
}

// indexShard is indexLocked for a shard, unless that was closed in the meantime.
func (r *Manager) indexShard(s *shardReplica, present []*partition.Partition, missing map[partition.Identity]bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	s.missing = make(map[peers.PartitionID]bool, len(missing))
	for p := range missing {
		s.missing[idOf(p)] = true
	}
	return r.open[s.ID] == s.Replica && r.indexLocked(s.Replica, present)
}
