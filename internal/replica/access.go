package replica

import (
	"encoding/json"
	"fmt"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// ReadClosed reads a segment of a replica that can't be opened.
func (r *Manager) ReadClosed(id peers.PartitionID, replica uint64, segment, generation, pos int64, buf []byte) (int, error) {
	dir, err := r.partitionDir(id, replica)
	if err != nil {
		return 0, err
	}
	file, err := r.Fs.Open(partition.SegmentFile(dir, segment, generation))
	if err != nil {
		return 0, err
	}
	defer file.Close()
	return file.ReadAt(buf, pos)
}

// Evidence returns what the open replicas have agreed upon: each group, and each member of a shard.
func (r *Manager) Evidence() (all []cluster.ReplicaEvidence) {
	for _, o := range r.Groups() {
		s := o.Group().Status()
		e := cluster.ReplicaEvidence{Topic: o.Topic, TopicID: o.ID.TopicID, Partition: o.ID.Index, Replica: o.ReplicaID, Leading: s.Leading, Term: s.Term}
		e.Voters, _ = o.Group().Members()
		e.Epoch, e.Generation = o.Reached()
		if o.Shard != nil {
			for _, p := range o.Shard.Partitions() {
				if p.Sealed() {
					continue
				}
				m, member := p.Identity(), e
				member.Topic, member.TopicID, member.Partition, member.Shard, member.Slot = m.Topic, m.TopicID, m.Index, o.ID.Index, m.Slot
				all = append(all, member)
			}
			e.NextSlot = o.Shard.NextSlot()
		}
		all = append(all, e)
	}
	return all
}

// Stored returns the replicas that have a directory.
func (r *Manager) Stored() map[uint64]cluster.ReplicaEvidence {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make(map[uint64]cluster.ReplicaEvidence, len(r.onDisk))
	for replica, f := range r.onDisk {
		all[replica] = cluster.ReplicaEvidence{Topic: f.Topic, TopicID: f.TopicID, Partition: f.Index, Replica: replica}
	}
	return all
}

// Holds says whether a replica of that partition is on this node's disk.
func (r *Manager) Holds(replica uint64, id peers.PartitionID) bool {
	_, err := r.partitionDir(id, replica)
	return err == nil
}

// MakePlaceholder has a replica opened without a segment that nobody has any more.
func (r *Manager) MakePlaceholder(closed *partition.CorruptError) error {
	if err := partition.MakePlaceholder(r.Fs, closed.Dir, closed.Segment); err != nil || !closed.Active {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.placeholders[closed.Dir] = closed.Segment.Base
	return nil
}

// Retry has a replica that could not be opened opened soon.
func (r *Manager) Retry(replica uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.fail, r.onDisk[replica].id())
}

// answerHeld says which replicas of a partition are on this node's disk.
func (r *Manager) answerHeld(from int32, msg []byte) ([]byte, error) {
	var asked peers.PartitionRef
	if err := json.Unmarshal(msg, &asked); err != nil {
		return nil, fmt.Errorf("the partition that node %d asks for: %w", from, err)
	}
	return json.Marshal(r.Held(peers.PartitionID(asked)))
}

// Held are the replicas of a partition on this disk, but for those that are set aside.
func (r *Manager) Held(id peers.PartitionID) (all []uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for replica, f := range r.onDisk {
		if f.id() == id && !r.aside[replica] {
			all = append(all, replica)
		}
	}
	return all
}
