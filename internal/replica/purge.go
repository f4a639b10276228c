package replica

import (
	"errors"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// purgeRetry is the pause after a closed shard could not be listed or purged.
const purgeRetry = time.Minute

// closedShard is what purgeClosed knows about a replica of a shard that is on disk and not open.
type closedShard struct {
	partitions []partition.Identity // those with files; never changed in place
	listed     bool                 // partitions is complete
	failedAt   time.Time
}

// purgeClosed removes the partitions of deleted topics from the shards that Reconcile has left closed:
// those that are quarantined, corrupt or over the replica limit. It reports whether work remains.
func (r *Manager) purgeClosed(v *cluster.View) (pending bool) {
	if v.Source == cluster.SourceNone {
		return false
	}
	next := make(map[uint64]closedShard)
	for _, f := range r.storedWhere(func(f replicaFile) bool { return f.raftGroup().IsShard() && r.open[f.Replica] == nil }) {
		c := r.closedShards[f.Replica]
		reserved := time.Since(c.failedAt) >= purgeRetry && r.exclusively(f, func() {
			err := r.purge(v, f, &c)
			jobs.Cleanup.Report(r.board, f.Replica, jobs.Failure{Err: err, While: func() bool {
				r.mu.Lock()
				defer r.mu.Unlock()
				_, stored := r.onDisk[f.Replica]
				return stored && r.open[f.Replica] == nil
			}})
			if err != nil {
				r.log.Warn("cannot remove deleted topics from a closed shard, retrying", f.raftGroup().LogAttrs("replica", f.Replica, "err", err)...)
				c.failedAt, pending = time.Now(), true
			}
		})
		next[f.Replica], pending = c, pending || !reserved
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closedShards = next
	return pending
}

func (r *Manager) purge(v *cluster.View, f replicaFile, c *closedShard) (listErr error) {
	cfg := r.replicaConfig(f.Replica)
	if !c.listed {
		c.partitions, listErr = partition.ListClosed(cfg)
		c.listed = listErr == nil
	}
	var slots []uint32
	kept := slices.DeleteFunc(slices.Clone(c.partitions), func(p partition.Identity) bool {
		deleted := r.topicDeleted(v, f.Replica, p.TopicID)
		if deleted {
			slots = append(slots, p.Slot)
		}
		return deleted
	})
	if len(slots) == 0 {
		return listErr
	}
	if err := partition.EraseClosed(cfg, slots); err != nil {
		return errors.Join(listErr, err)
	}
	c.partitions = kept
	r.log.Info("removed deleted partitions from a closed shard", f.raftGroup().LogAttrs("replica", f.Replica, "partitions", len(slots))...)
	return listErr
}
