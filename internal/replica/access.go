package replica

import (
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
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

// Evidence reports, for a restore of the metadata, every replica on disk and each partition of the
// open shards. Only open replicas report their raft state.
func (r *Manager) Evidence() (all []cluster.ReplicaEvidence) {
	replicas := make(map[uint64]cluster.ReplicaEvidence)
	for _, f := range r.storedWhere(func(replicaFile) bool { return true }) {
		replicas[f.Replica] = f.evidence()
	}
	for _, o := range r.Replicas() {
		replicas[o.ID] = o.evidence()
	}
	for _, s := range r.openShards() {
		e := s.evidence()
		for _, p := range s.Partitions() {
			if id, in := p.Identity(), e; !p.Sealed() {
				in.Topic, in.TopicID, in.Partition, in.Shard, in.Slot = id.Topic, id.TopicID, id.Index, s.RaftGroup.Shard(), id.Slot
				all = append(all, in)
			}
		}
		e.NextSlot = s.shard.NextSlot()
		replicas[s.ID] = e
	}
	return slices.AppendSeq(all, maps.Values(replicas))
}

func (o *Replica) evidence() cluster.ReplicaEvidence {
	e, s := fileOf(o.RaftGroup, o.ID).evidence(), o.Group().Status()
	e.Leading, e.Term = s.Leading, s.Term
	e.Voters, _ = o.Group().Members()
	e.Epoch, e.Generation = o.Reached()
	return e
}

// Holds reports whether a replica on this node's disk has a partition.
func (r *Manager) Holds(replica uint64, id peers.PartitionID) bool {
	_, err := r.partitionDir(id, replica)
	return err == nil
}

// MakePlaceholder lets a replica open without a corrupt segment that no other replica has any more.
func (r *Manager) MakePlaceholder(closed *partition.CorruptError) error {
	if err := partition.MakePlaceholder(r.Fs, closed.Dir, closed.Segment); err != nil || !closed.Active {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.placeholders[closed.Dir] = closed.Segment.Base
	return nil
}

// Retry lets the next Reconcile open a replica that has just failed to open.
func (r *Manager) Retry(replica uint64) {
	f, _ := r.stored(replica)
	r.update(f.raftGroup(), func(g *groupState) { g.failedAt = time.Time{} })
}

// HeldCall returns the result of Manager.Held on another node.
var HeldCall = peercall.JSONCall[cluster.RaftGroupRef, []uint64](peercall.KindHeld)

func (r *Manager) handleHeld(_ int32, ref cluster.RaftGroupRef) ([]uint64, error) {
	return r.Held(r.view(), ref), nil
}

// Held returns the replicas of a raft group on this node's disk, except quarantined and stateless ones.
// It includes SeedReplica.
func (r *Manager) Held(v *cluster.View, ref cluster.RaftGroupRef) (all []uint64) {
	g := v.Shards[ref.Number]
	isShard := g.ID.Ref() == ref
	for _, f := range r.storedWhere(func(f replicaFile) bool { return f.ref() == ref && !r.quarantined[f.Replica] }) {
		if !isShard || !r.Stateless(g, f.Replica) {
			all = append(all, f.Replica)
		}
	}
	if isShard {
		if seed, ok := r.SeedReplica(v, g); ok {
			all = append(all, seed)
		}
	}
	return all
}

// partitionDir returns a partition's directory in a replica on disk, which need not be open.
func (r *Manager) partitionDir(id peers.PartitionID, replica uint64) (string, error) {
	if f, ok := r.stored(replica); ok {
		if dir, ok := r.kindOf(f.raftGroup()).partitionDir(r.ReplicaDir(replica), id); ok {
			return dir, nil
		}
	}
	return "", fmt.Errorf("replica %d: %w", replica, fs.ErrNotExist)
}
