package replica

import (
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/pkg/replication"
)

// Replica is an open replica of a partition or of a shard. A partition in a shard has the
// shard's ReplicaID.
type Replica struct {
	ID        peers.PartitionID
	Topic     string
	ReplicaID uint64
	Partition *partition.Partition // nil for a shard
	Shard     *partition.Shard     // nil for a partition
	former    bool                 // no assignment named it when it was opened

	// Of a shard, under Manager.mu: the members that can be found, and the assigned ones that it lacks.
	members []*Replica
	missing map[peers.PartitionID]bool
}

// TP names its partition or shard.
func (o *Replica) TP() cluster.TopicPartition {
	return cluster.TopicPartition{Topic: o.Topic, Partition: o.ID.Index}
}

func (o *Replica) machine() partition.Machine {
	if o.Shard != nil {
		return o.Shard
	}
	return o.Partition.Machine()
}

// Group is its raft group.
func (o *Replica) Group() *replication.Group { return o.machine().Group() }

// Reached is the assignment that its group has reached.
func (o *Replica) Reached() (epoch, generation int64) { return o.machine().Reached() }

func (o *Replica) leads() bool {
	return o.Group().Status().Leading && (o.Partition == nil || !o.Partition.Sealed())
}

// hasGroup says whether the replica knows who else is in its group.
func (o *Replica) hasGroup() bool {
	voters, _ := o.Group().Members()
	return len(voters) > 0
}

// Find returns the open replica of a partition or a shard; of two the one that leads, or else
// the newer.
func (r *Manager) Find(id peers.PartitionID) (best *Replica, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, o := range r.of[id] {
		if best == nil || o.leads() || o.ReplicaID > best.ReplicaID && !best.leads() {
			best = o
		}
	}
	return best, best != nil
}

// Get is Find for a partition.
func (r *Manager) Get(id peers.PartitionID) (*partition.Partition, bool) {
	if o, ok := r.Find(id); ok && o.Partition != nil {
		return o.Partition, true
	}
	return nil, false
}

// Opening says whether a replica of a partition is being opened. It may lead
// before it can be found.
func (r *Manager) Opening(id peers.PartitionID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.opens[id] || r.joiningLocked(id)
}

func (r *Manager) setOpening(id peers.PartitionID, is bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if is {
		r.opens[id] = true
	} else {
		delete(r.opens, id)
	}
}

// Count is the number of open replicas of partitions.
func (r *Manager) Count() int { return len(r.All()) }

// All returns the open replicas of partitions. The slice is shared: it is the same one until a
// replica was opened or closed, and must not be changed.
func (r *Manager) All() []*Replica {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.list == nil {
		r.list = make([]*Replica, 0, len(r.of))
		for _, o := range r.open {
			if r.list = append(r.list, o.members...); o.Shard == nil {
				r.list = append(r.list, o)
			}
		}
	}
	return r.list
}

// Groups is All for raft groups: shards, and partitions that are in none.
func (r *Manager) Groups() []*Replica {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.groups == nil {
		r.groups = slices.AppendSeq(make([]*Replica, 0, len(r.open)), maps.Values(r.open))
	}
	return r.groups
}

// Each calls fn for all open replicas of partitions.
func (r *Manager) Each(fn func(peers.PartitionID, *partition.Partition)) {
	for _, o := range r.All() {
		fn(o.ID, o.Partition)
	}
}

// byReplica returns a partition's open replica by its id.
func (r *Manager) byReplica(id peers.PartitionID, replica uint64) (*partition.Partition, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, o := range r.of[id] {
		if o.ReplicaID == replica {
			return o.Partition, true
		}
	}
	return nil, false
}

// openOf returns the open replicas of a raft group.
func (r *Manager) openOf(id peers.PartitionID) []*Replica {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.of[id]), func(o *Replica) bool { return r.open[o.ReplicaID] != o })
}

func (r *Manager) add(o *Replica) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.open[o.ReplicaID], r.list, r.groups = o, nil, nil
	r.of[o.ID] = append(r.of[o.ID], o)
	if o.Shard != nil {
		r.shards = append(r.shards, o)
	}
	delete(r.opens, o.ID)
}

// drop takes an open replica out, for the caller to close.
func (r *Manager) drop(replica uint64) *Replica {
	r.mu.Lock()
	defer r.mu.Unlock()
	o := r.open[replica]
	if o == nil {
		return nil
	}
	delete(r.open, replica)
	r.groups, r.shards = nil, slices.DeleteFunc(r.shards, func(other *Replica) bool { return other == o })
	r.unlistLocked(o)
	r.unlistMembersLocked(o)
	return o
}

func (r *Manager) unlistLocked(o *Replica) {
	r.of[o.ID] = slices.DeleteFunc(r.of[o.ID], func(other *Replica) bool { return other == o })
	if len(r.of[o.ID]) == 0 {
		delete(r.of, o.ID)
	}
}
