package replica

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/pkg/replication"
)

// Replica is this node's open copy of a raft group.
type Replica struct {
	partition.Machine
	RaftGroup cluster.RaftGroupID
	ID        uint64

	unassigned bool              // no placement named it when it was opened
	indexed    []*LocalPartition // its entries in Manager.partitions; guarded by Manager.mu
}

// LocalPartition is a partition in one of this node's open replicas.
type LocalPartition struct {
	ID        peers.PartitionID
	Topic     string
	ReplicaID uint64
	Partition *partition.Partition
}

// groupState is what a Manager knows about one raft group.
type groupState struct {
	id cluster.RaftGroupID
	// open has two replicas while one is being removed and the raft group has already moved back.
	open       []*Replica
	tombstones []uint64  // replicas that were removed from this node
	busy       bool      // a step is running
	opening    bool      // that step is opening a replica
	failedAt   time.Time // when the last step failed; zero if it succeeded
	logged     string    // the last problem that was logged
}

// update changes a raft group's state under mu. It keeps only states that say something.
func (r *Manager) update(id cluster.RaftGroupID, change func(*groupState)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	ref := id.Ref()
	g := r.groups[ref]
	g.id = id
	change(&g)
	if r.groups[ref] = g; len(g.open)+len(g.tombstones) == 0 && !g.busy && !g.opening && g.logged == "" {
		delete(r.groups, ref)
	}
}

// Find returns the open replica of a raft group. Of two, it returns the leader or else the newer.
func (r *Manager) Find(id cluster.RaftGroupID) (*Replica, bool) {
	return preferred(r.openOf(id), func(o *Replica) (uint64, bool) { return o.ID, o.Group().Status().Leading })
}

// Get returns a partition from the open replicas, and chooses between two as Find does. It takes no
// node-wide lock.
func (r *Manager) Get(id peers.PartitionID) (*partition.Partition, bool) {
	p, ok := preferred(r.partitions.get(id), func(p *LocalPartition) (uint64, bool) {
		return p.ReplicaID, p.Partition.Group().Status().Leading && !p.Partition.Sealed()
	})
	if !ok {
		return nil, false
	}
	return p.Partition, true
}

func preferred[T any](copies []*T, state func(*T) (replica uint64, leads bool)) (*T, bool) {
	if len(copies) == 0 {
		return nil, false
	}
	best := copies[0]
	for _, c := range copies[1:] {
		bestID, bestLeads := state(best)
		if id, leads := state(c); leads || id > bestID && !bestLeads {
			best = c
		}
	}
	return best, true
}

// Opening reports whether a partition may be led here although Get does not return it yet: its own
// raft group is being opened, or a shard that leads here is about to add it.
func (r *Manager) Opening(id peers.PartitionID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.groups[cluster.SoloID(cluster.TopicPartition{Partition: id.Index}, id.TopicID).Ref()].opening ||
		slices.ContainsFunc(r.shards, func(s *shardReplica) bool { return s.missing[id] && s.Group().Status().Leading })
}

// Count returns the number of partitions in open replicas.
func (r *Manager) Count() int { return len(r.Partitions()) }

// Partitions returns the partitions in open replicas. The caller must not change the slice, which is
// shared until the set of partitions changes.
func (r *Manager) Partitions() []*LocalPartition {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.partitionList == nil {
		r.partitionList = []*LocalPartition{}
		for _, o := range r.open {
			r.partitionList = append(r.partitionList, o.indexed...)
		}
	}
	return r.partitionList
}

// PartitionsWhere yields the partitions of some open replicas, without a visit to those of the others.
func (r *Manager) PartitionsWhere(wanted func(*replication.Group) bool) iter.Seq[*LocalPartition] {
	return func(yield func(*LocalPartition) bool) {
		for _, o := range r.Replicas() {
			if !wanted(o.Group()) {
				continue
			}
			r.mu.Lock()
			indexed := o.indexed // indexLocked replaces it
			r.mu.Unlock()
			for _, p := range indexed {
				if !yield(p) {
					return
				}
			}
		}
	}
}

// Replicas returns the open replicas. The slice is shared like that of Partitions.
func (r *Manager) Replicas() []*Replica {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.replicaList == nil {
		r.replicaList = slices.AppendSeq(make([]*Replica, 0, len(r.open)), maps.Values(r.open))
	}
	return r.replicaList
}

// byReplica returns a partition from one open replica.
func (r *Manager) byReplica(id peers.PartitionID, replica uint64) (*partition.Partition, bool) {
	for _, p := range r.partitions.get(id) {
		if p.ReplicaID == replica {
			return p.Partition, true
		}
	}
	return nil, false
}

// openOf returns the open replicas of a raft group.
func (r *Manager) openOf(id cluster.RaftGroupID) []*Replica {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.groups[id.Ref()].open)
}

// add registers an opened replica, and makes some of its partitions available to Get.
func (r *Manager) add(o *Replica, partitions []*partition.Partition) {
	r.update(o.RaftGroup, func(g *groupState) {
		g.open, g.opening = append(g.open, o), false
		r.open[o.ID], r.replicaList = o, nil
		r.indexLocked(o, partitions)
	})
}

// closeReplica closes a replica if it is open. The caller runs a step of its raft group.
func (r *Manager) closeReplica(replica uint64) error {
	r.mu.Lock()
	o := r.open[replica]
	r.mu.Unlock()
	if o == nil {
		return nil
	}
	r.update(o.RaftGroup, func(g *groupState) {
		g.open = slices.DeleteFunc(g.open, func(other *Replica) bool { return other == o })
		r.shards = slices.DeleteFunc(r.shards, func(s *shardReplica) bool { return s.Replica == o })
		delete(r.open, replica)
		r.replicaList = nil
		r.indexLocked(o, nil)
	})
	return o.Close()
}

// indexLocked sets which partitions of a replica can be looked up, and reports whether that changed.
func (r *Manager) indexLocked(o *Replica, partitions []*partition.Partition) bool {
	same := 0
	for same < min(len(o.indexed), len(partitions)) && o.indexed[same].Partition == partitions[same] {
		same++
	}
	if same == len(o.indexed) && same == len(partitions) {
		return false
	}
	// Get runs meanwhile, so a partition that stays is never out of the index.
	gone := make(map[*partition.Partition]*LocalPartition, len(o.indexed)-same)
	for _, l := range o.indexed[same:] {
		gone[l.Partition] = l
	}
	o.indexed, r.partitionList = slices.Concat(o.indexed[:same], make([]*LocalPartition, len(partitions)-same)), nil
	for i := same; i < len(partitions); i++ {
		p := partitions[i]
		if o.indexed[i] = gone[p]; o.indexed[i] == nil {
			o.indexed[i] = &LocalPartition{ID: idOf(p.Identity()), Topic: p.Identity().Topic, ReplicaID: o.ID, Partition: p}
			r.partitions.add(o.indexed[i])
		}
		delete(gone, p)
	}
	for _, l := range gone {
		r.partitions.remove(l)
	}
	return true
}

func idOf(p partition.Identity) peers.PartitionID {
	return peers.PartitionID{TopicID: p.TopicID, Index: p.Index}
}
