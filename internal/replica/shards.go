package replica

import (
	"errors"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// shardReplica is an open replica of a shard. The shard's log adds and removes its partitions. A
// partition is indexed once the view has its topic, and thereby its settings.
type shardReplica struct {
	*Replica
	shard   *partition.Shard
	missing map[peers.PartitionID]bool // assigned, but not added yet; guarded by Manager.mu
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
		if !s.shard.HasDeleted() {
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

// followShards passes each open shard the partitions that the view has for it, and indexes
// the partitions that it has.
func (r *Manager) followShards() {
	shards := r.openShards()
	if len(shards) == 0 {
		return
	}
	r.following.Lock()
	defer r.following.Unlock()
	v := r.view()
	settingsOf, wanted := r.cachedSettings(v), make(map[int32][]partition.Addition)
	for tp, a := range v.Assignments.All() {
		if p := (partition.Identity{Slot: a.Slot, TopicID: a.TopicID, Topic: tp.Topic, Index: tp.Partition}); a.Shard != 0 && topicExists(v, p) {
			wanted[a.Shard] = append(wanted[a.Shard], partition.Addition{Identity: p, SegmentBytes: settingsOf(tp.Topic).SegmentBytes})
		}
	}
	changed := false
	for _, s := range shards {
		number := s.RaftGroup.Shard()
		missing := make(map[partition.Identity]bool, len(wanted[number]))
		for _, a := range wanted[number] {
			missing[a.Identity] = true
		}
		var present []*partition.Partition
		for _, p := range s.Partitions() {
			if id := p.Identity(); missing[id] || takenOver(v, number, id) {
				delete(missing, id)
				p.SetSettings(settingsOf(id.Topic))
				present = append(present, p)
			}
		}
		changed = r.indexShard(s, present, missing) || changed
		s.shard.Want(wanted[number])
	}
	if changed {
		r.onOpened()
	}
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
