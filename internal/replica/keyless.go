package replica

import (
	"fmt"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// A view can be older than this node's disk, for example after a restore of the metadata from nodes that
// have missed a merge. It then lacks a shard, and assigns its partitions to raft groups that were deleted.
// The node serves from that shard, and does not create the others again.

// keyless is what findKeyless has found. Only Reconcile uses it.
type keyless struct {
	listed   map[uint64][]partition.Identity // the partitions in closed replicas of shards without a key
	replicas map[uint64]bool                 // those of them, open or not, that have taken partitions over
	replaces map[cluster.RaftGroupID]int32   // the shards that have partitions of a raft group in the view
}

func (r *Manager) findKeyless(v *cluster.View) {
	next := keyless{make(map[uint64][]partition.Identity), make(map[uint64]bool), make(map[cluster.RaftGroupID]int32)}
	for _, f := range r.storedWhere(func(f replicaFile) bool {
		id := f.raftGroup()
		return id.IsShard() && v.Source != cluster.SourceNone && !v.HasOwner(id) && !v.IsDeleted(id) && !r.quarantined[f.Replica]
	}) {
		id := f.raftGroup()
		partitions, listed := r.keyless.listed[f.Replica]
		if o, open := r.Find(id); open && !listed {
			for _, p := range o.Partitions() {
				partitions = append(partitions, p.Identity())
			}
		} else {
			if !listed {
				partitions, _ = partition.NamedInClosed(r.replicaConfig(f.Replica)) // purgeClosed logs the error
			}
			next.listed[f.Replica] = partitions
		}
		for _, p := range partitions {
			if !takenOver(v, id.Shard(), p) {
				continue
			}
			next.replicas[f.Replica] = true
			next.replaces[v.RaftGroupOf(cluster.TopicPartition{Topic: p.Topic, Partition: p.Index})] = id.Shard()
		}
	}
	r.keyless = next
}

// refuseReplaced refuses to create a replica of a raft group whose partitions are in a shard without a key.
func (r *Manager) refuseReplaced(id cluster.RaftGroupID) error {
	if shard, is := r.keyless.replaces[id]; is {
		return fmt.Errorf("this node has its partitions in shard %d, which etcd lacks: start all nodes, and run raftsman cluster restore-metadata --force", shard)
	}
	return nil
}
