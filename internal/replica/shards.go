package replica

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// A shard's replica is opened, moved and removed as a partition's is. Its members come and go by its
// log. One can be found once the view has its topic, and so its settings.

func idOf(m partition.Identity) peers.PartitionID {
	return peers.PartitionID{TopicID: m.TopicID, Index: m.Index}
}

func (r *Manager) shardConfig(cfg partition.Config) partition.ShardConfig {
	return partition.ShardConfig{
		Config: cfg, OnChange: r.rescan,
		Configure: func(m partition.Identity, cfg *partition.Config) { r.connect(idOf(m), cfg) },
		Deleted: func(topicID string) bool {
			_, deleted := r.view().Deleted[topicID]
			return deleted
		},
		Released: func(m partition.Identity) bool { return released(r.view(), cfg.Index, m) },
		OnCorrupt: func(m partition.Identity, bad *partition.CorruptError) {
			r.corrupt(idOf(m), cfg.Replica, bad.Segment.Base, bad.Damage, bad)
		},
	}
}

// removeDeleted adds a step for each shard that has deleted or released members, and says whether there is one.
func (r *Manager) removeDeleted(add func(peers.PartitionID, func() error)) (some bool) {
	for _, o := range r.Groups() {
		if o.Shard == nil || !o.Shard.HasDeleted() {
			continue
		}
		some = true
		add(o.ID, func() error {
			removed, err := o.Shard.RemoveDeleted()
			if len(removed) > 0 {
				r.log.Info("removed partitions that were deleted or split off from a shard", "shard", o.ID.Index, "replica", o.ReplicaID, "partitions", len(removed))
			}
			if errors.Is(err, partition.ErrStaging) {
				return nil // Reconcile is called again
			}
			return err
		})
	}
	return some
}

// followShards tells the open shards which partitions they shall have, and lists those that they have.
func (r *Manager) followShards() {
	shards := slices.DeleteFunc(slices.Clone(r.Groups()), func(o *Replica) bool { return o.Shard == nil })
	if len(shards) == 0 {
		return
	}
	r.following.Lock()
	defer r.following.Unlock()
	v, ofTopic := r.view(), make(map[string]partition.Settings)
	wanted := make(map[int32][]partition.Addition)
	for tp, a := range v.Assignments {
		if _, deleted := v.Deleted[a.TopicID]; a.Shard == 0 || deleted || !v.Knows(tp, a.TopicID) {
			continue
		}
		settings, ok := ofTopic[tp.Topic]
		if !ok {
			settings = r.Settings(v, tp.Topic)
			ofTopic[tp.Topic] = settings
		}
		m := partition.Identity{Slot: a.Slot, TopicID: a.TopicID, Topic: tp.Topic, Index: tp.Partition}
		wanted[a.Shard] = append(wanted[a.Shard], partition.Addition{Identity: m, SegmentBytes: settings.SegmentBytes})
	}
	news, splits := false, splitsOf(v)
	for _, o := range shards {
		missing := make(map[partition.Identity]bool, len(wanted[o.ID.Index]))
		for _, a := range wanted[o.ID.Index] {
			missing[a.Identity] = true
		}
		var members []*partition.Partition
		for _, p := range o.Shard.Partitions() {
			if m := p.Identity(); missing[m] || takenOver(v, o.ID.Index, m) {
				delete(missing, m)
				p.SetSettings(ofTopic[m.Topic])
				members = append(members, p)
			}
		}
		news = r.setMembers(o, members, missing) || news
		o.Shard.Want(wanted[o.ID.Index], splits[o.ID.Index])
	}
	if news {
		r.found()
	}
}

// setMembers says whether the members are others than before.
func (r *Manager) setMembers(shard *Replica, members []*partition.Partition, missing map[partition.Identity]bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.open[shard.ReplicaID] != shard {
		return false
	}
	shard.missing = make(map[peers.PartitionID]bool, len(missing))
	for m := range missing {
		shard.missing[idOf(m)] = true
	}
	if slices.EqualFunc(shard.members, members, func(o *Replica, p *partition.Partition) bool { return o.Partition == p }) {
		return false
	}
	r.unlistMembersLocked(shard)
	for _, p := range members {
		o := &Replica{ID: idOf(p.Identity()), Topic: p.Topic(), ReplicaID: shard.ReplicaID, Partition: p}
		shard.members, r.of[o.ID] = append(shard.members, o), append(r.of[o.ID], o)
	}
	return true
}

func (r *Manager) unlistMembersLocked(shard *Replica) {
	for _, o := range shard.members {
		r.unlistLocked(o)
	}
	shard.members, r.list = nil, nil
}

// joiningLocked says whether a shard that leads here is about to have a partition.
func (r *Manager) joiningLocked(id peers.PartitionID) bool {
	return slices.ContainsFunc(r.shards, func(o *Replica) bool { return o.missing[id] && o.Group().Status().Leading })
}

// partitionDir returns where a replica on this node's disk has a partition, open or not.
func (r *Manager) partitionDir(id peers.PartitionID, replica uint64) (string, error) {
	r.mu.Lock()
	f, ok := r.onDisk[replica]
	r.mu.Unlock()
	if ok && f.id() == id {
		return r.ReplicaDir(replica), nil
	}
	if ok && f.tp().IsShard() {
		v := r.view()
		topic, _, _ := v.TopicByID(id.TopicID)
		tp := cluster.TopicPartition{Topic: topic, Partition: id.Index}
		if a := v.Assignments[tp]; a.TopicID == id.TopicID && (a.Shard == f.Index || v.SplitInto(tp) == f.Index) {
			return partition.SlotDir(r.ReplicaDir(replica), a.Slot), nil
		}
	}
	return "", fmt.Errorf("replica %d: %w", replica, fs.ErrNotExist)
}
