package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// A node that has missed a split or merge still has the partitions in their old raft groups. It takes
// them out as earlier copies (partition.Copy), and keeps those until their new shard has a state here.

// copyIndex lists the earlier copies on disk. Only Reconcile changes it.
type copyIndex struct {
	byDir    map[string]partition.Copy
	best     map[peers.PartitionID]partition.Copy // guarded by Manager.mu
	failedAt time.Time
	searched map[uint64]bool             // replicas without a key in etcd that keepCopies has read
	dropped  map[partition.Identity]bool // copies that were made because of Shard.Dropped
	// searchedAll says that followCopies has searched with a view from etcd since the start.
	searchedAll bool
	// awaitsLeader says that a copy can go once its shard's leader is heard from, which changes no view.
	awaitsLeader bool
}

// earlier returns the most complete copy of a partition.
func (r *Manager) earlier(p partition.Identity) (partition.Copy, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c, ok := r.copies.best[idOf(p)]
	return c, ok
}

// followCopies takes the partitions that have left out of their old replicas, and deletes the copies
// that are no longer needed. With search it also reads closed replicas, and entries that are not applied.
// It reports whether all of that is done.
func (r *Manager) followCopies(ctx context.Context, s successors, search bool) bool {
	if time.Since(r.copies.failedAt) < stepRetry {
		return false
	}
	fresh := s.v.Source == cluster.SourceEtcd
	search = search || fresh && !r.copies.searchedAll && r.anyNeedsCopies(s.v, 0)
	done, err := true, error(nil)
	r.copies.awaitsLeader = false
	for _, f := range r.withLeavers(s, search) {
		ran := r.exclusively(f, func() { err = errors.Join(err, r.keepLeavers(s, f)) })
		done = done && ran && f.Heir != f.Replica // in the middle of a recovery, its raft log has another id
	}
	if err = errors.Join(err, r.indexCopies(s)); ctx.Err() != nil {
		return false // the node is stopping, and may have closed the raft logs
	} else if err != nil {
		r.copies.failedAt = time.Now()
		r.log.Error("cannot keep or remove earlier copies of partitions that were split off or merged, retrying", "do", "check the disk", "err", err)
	}
	jobs.Cleanup.Note(r.board, "copies", err)
	done = done && err == nil
	r.copies.searchedAll = r.copies.searchedAll || fresh && done
	return done
}

// withLeavers returns the replicas that may have partitions for keepLeavers.
func (r *Manager) withLeavers(s successors, search bool) []replicaFile {
	found := make(map[uint64]bool)
	for _, o := range r.openShards() {
		shard := o.RaftGroup.Shard()
		found[o.ID] = len(o.shard.Dropped()) > 0 ||
			search && slices.ContainsFunc(o.shard.Stored(), func(p partition.Identity) bool { return r.stranded(s, shard, p) }) ||
			(len(s.recovered) > 0 || !o.matchesView.Load()) && slices.ContainsFunc(o.Partitions(), func(p *partition.Partition) bool { return r.stranded(s, shard, p.Identity()) })
	}
	return r.storedWhere(func(f replicaFile) bool {
		return found[f.Replica] || search && r.open[f.Replica] == nil && !r.isAbandonedLocked(s.v, f) || !r.copies.searched[f.Replica] && r.mayBeMerged(s, f)
	})
}

// isAbandonedLocked reports whether a recovery has given up a replica's records. The survivor's go on.
func (r *Manager) isAbandonedLocked(v *cluster.View, f replicaFile) bool {
	g, _ := v.RaftGroup(f.raftGroup())
	return (r.quarantined[f.Replica] || g.IsGivenUp(f.Replica)) && (g.Recovered == nil || g.Recovered.From != f.Replica)
}

// mayBeMerged reports whether a replica's shard has neither a key nor a tombstone, and no partition in
// use here. It may have been merged so long ago that its tombstone has expired. mu is held.
func (r *Manager) mayBeMerged(s successors, f replicaFile) bool {
	id, o := f.raftGroup(), r.open[f.Replica]
	return id.IsShard() && s.v.Source == cluster.SourceEtcd && s.v.Frozen == "" && int64(id.Shard()) < s.v.ReplicaIDs.Next &&
		!s.v.HasOwner(id) && !s.v.IsDeleted(id) && !s.v.IsInvalid(id) && !r.quarantined[f.Replica] && !r.keyless.replicas[f.Replica] &&
		(o == nil || len(o.indexed) == 0) && len(s.v.Members(id)) == 0
}

// keepLeavers closes a replica, and turns its stranded and dropped partitions into copies. It deletes
// the replica of a forgotten shard if all its partitions have left.
func (r *Manager) keepLeavers(s successors, f replicaFile) error {
	id := f.raftGroup()
	r.mu.Lock()
	o, forgotten := r.open[f.Replica], r.mayBeMerged(s, f)
	r.mu.Unlock()
	dropped := make(map[partition.Identity]bool)
	if o != nil {
		defer r.rescan() // to open it again
		for _, p := range o.Machine.(*partition.Shard).Dropped() {
			r.copies.dropped[p], dropped[p] = true, true
		}
	}
	left, stayed := false, false
	err := r.keepCopies(id, f.Replica, func(p partition.Identity) bool {
		_, moved := s.of(id.Shard(), p)
		_, deleted := s.v.Deleted[p.TopicID]
		left, stayed = left || moved, stayed || !moved && !deleted
		return r.stranded(s, id.Shard(), p) || dropped[p]
	})
	if err != nil || !forgotten {
		return err
	}
	if left && !stayed {
		return r.deleteReplica(id, f.Replica, "its partitions are in later shards")
	}
	r.copies.searched[f.Replica] = true
	return nil
}

// keepCopies closes a replica, and turns the chosen partitions into copies.
func (r *Manager) keepCopies(id cluster.RaftGroupID, replica uint64, chosen func(partition.Identity) bool) error {
	if err := r.closeReplica(replica); err != nil {
		return fmt.Errorf("close replica %d: %w", replica, err)
	}
	return r.kindOf(id).keep(r.replicaConfig(replica), func(restore func([]byte) error, apply func(*raft.Log) error) error {
		return r.host.Replay(replica, restore, apply)
	}, chosen)
}

// beforeDelete makes it safe to delete a replica whose partitions may live on in later shards.
func (r *Manager) beforeDelete(id cluster.RaftGroupID, replica uint64) error {
	s := successorsOf(r.view())
	if s.v.IsDeleted(id) && !id.IsShard() {
		return nil
	}
	inherited := anyHeir(s.v, id.Shard(), func(cluster.RaftGroup) bool { return true })
	// After a restart with an older view, the node would create the replica again, with empty partitions.
	if _, placed := s.v.RaftGroup(id); inherited && (!placed || s.ended(id)) {
		if err := r.saveView(); err != nil {
			return err
		}
	}
	r.mu.Lock()
	abandoned := r.isAbandonedLocked(s.v, fileOf(id, replica))
	r.mu.Unlock()
	if abandoned || !r.anyNeedsCopies(s.v, id.Shard()) {
		return nil
	}
	defer r.rescan() // to index the copies
	return r.keepCopies(id, replica, func(p partition.Identity) bool { return r.stranded(s, id.Shard(), p) })
}

// indexCopies reads the new copies on disk, and deletes those that are no longer needed.
func (r *Manager) indexCopies(s successors) error {
	parent := vfs.Join(r.dir, partition.CopiesDir)
	names, err := r.Fs.List(parent)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	byDir, best := make(map[string]partition.Copy), make(map[peers.PartitionID]partition.Copy)
	for _, name := range names {
		dir := vfs.Join(parent, name)
		if strings.HasSuffix(name, removedSuffix) {
			err = errors.Join(err, r.Fs.RemoveAll(dir))
			continue
		}
		c, known := r.copies.byDir[dir]
		if !known {
			c = r.readCopy(dir)
		}
		if c.TopicID != "" && r.isObsolete(s, c) {
			delete(r.copies.dropped, c.Identity)
			r.log.Info("removing an earlier copy of a partition", "topic", c.Topic, "partition", c.Index, "dir", dir)
			err = errors.Join(err, r.Fs.Rename(dir, dir+removedSuffix), r.Fs.RemoveAll(dir+removedSuffix))
			continue
		}
		other, ok := best[idOf(c.Identity)]
		if byDir[dir] = c; !ok || isLater(c, other) {
			best[idOf(c.Identity)] = c
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.copies.byDir, r.copies.best = byDir, best
	return err
}

func isLater(a, b partition.Copy) bool {
	return cmp.Or(cmp.Compare(a.Shard, b.Shard), cmp.Compare(a.Manifest.Epoch, b.Manifest.Epoch), cmp.Compare(a.Manifest.Log.Next, b.Manifest.Log.Next)) > 0
}

// readCopy returns the zero value for a copy that cannot be read.
func (r *Manager) readCopy(dir string) partition.Copy {
	c, err := partition.ReadCopy(r.Fs, dir)
	if err != nil {
		r.log.Warn("ignoring an earlier copy of a partition", "do", "remove the directory when the cluster is healthy", "dir", dir, "err", err)
		return partition.Copy{}
	}
	r.log.Info("keeping an earlier copy of a partition until its new shard has it", "topic", c.Topic, "partition", c.Index,
		"next_offset", c.Manifest.Log.Next, "corrupt", c.Corrupt, "dir", dir)
	return c
}

// isObsolete reports whether a copy can be deleted. A topic's tombstone may have expired: then the leader
// of the old raft group has dropped the partition, and etcd has no trace of it.
func (r *Manager) isObsolete(s successors, c partition.Copy) bool {
	_, deleted := s.v.Deleted[c.TopicID]
	_, assigned := assignedShard(s.v, c.Identity)
	if deleted || r.copies.dropped[c.Identity] && !assigned && topicAbsent(s.v, c.TopicID) {
		return true
	}
	g, left := s.of(c.Shard, c.Identity)
	if !left || c.Corrupt && g.Recovered != nil { // the recovery could not use it
		return false
	}
	needed := r.needsCopies(s.v, g)
	r.copies.awaitsLeader = r.copies.awaitsLeader || needed && g.Recovered == nil && !slices.ContainsFunc(g.Replicas, r.isHere)
	return !needed
}
