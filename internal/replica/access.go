package replica

import (
	"encoding/json"
	"fmt"
	"io/fs"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// ReadClosed reads a segment of a replica that can't be opened.
func (r *Manager) ReadClosed(id peers.PartitionID, replica uint64, segment, generation, pos int64, buf []byte) (int, error) {
	r.mu.Lock()
	f, ok := r.onDisk[replica]
	r.mu.Unlock()
	if !ok || f.id() != id {
		return 0, fs.ErrNotExist
	}
	file, err := r.Fs.Open(partition.SegmentFile(r.ReplicaDir(replica), segment, generation))
	if err != nil {
		return 0, err
	}
	defer file.Close()
	return file.ReadAt(buf, pos)
}

// EachOpen calls fn for all open replicas, with their topic's name.
func (r *Manager) EachOpen(fn func(peers.PartitionID, string, *partition.Partition)) {
	for _, o := range r.All() {
		fn(o.ID, o.Topic, o.Partition)
	}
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
	r.mu.Lock()
	defer r.mu.Unlock()
	held, ok := r.onDisk[replica]
	return ok && held.id() == id
}

// MakePlaceholder has a replica opened without a segment that nobody has any more.
func (r *Manager) MakePlaceholder(replica uint64, closed *partition.DamagedError) error {
	if err := partition.StandIn(r.Fs, r.ReplicaDir(replica), closed.Segment); err != nil || !closed.Active {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.placeholders[replica] = closed.Segment.Base
	return nil
}

// Retry has a replica that could not be opened opened soon.
func (r *Manager) Retry(id peers.PartitionID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.fail, id)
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
