package backup

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"
	"uuid"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/coordinator/txn"
)

const (
	// compactionLease is how long compaction waits for a backup that was interrupted.
	compactionLease = time.Minute
	// renewEvery is short, because a node that restarts has forgotten the hold.
	renewEvery = 2 * time.Second
	// releaseTimeout bounds the wait for a node that is down, where the lease ends the hold.
	releaseTimeout = 2 * time.Second
)

func (t Topic) partitionID(index int32) txn.PartitionID {
	return txn.PartitionID{TopicID: uuid.MustParse(t.ID), Index: index}
}

func partitionIDs(topics []Topic) (all []txn.PartitionID) {
	for _, t := range topics {
		for i := range int32(len(t.Partitions)) {
			all = append(all, t.partitionID(i))
		}
	}
	return all
}

func compactionHold(backup string, lease time.Duration, partitions []txn.PartitionID) txn.CompactionHold {
	return txn.CompactionHold{Hold: txn.Hold{Token: backup, Lease: lease}, Partitions: partitions}
}

// releaseCompaction ends the holds of a backup on all of its partitions.
func (c *creator) releaseCompaction(ctx context.Context, m *Manifest) {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	_, _ = c.src.holdCompactionEverywhere(ctx, compactionHold(m.ID, 0, partitionIDs(m.Topics)))
}

// unread are the compacted partitions that a backup has yet to read.
type unread struct {
	mu   sync.Mutex
	left map[txn.PartitionID]bool
	read []txn.PartitionID // and not released yet
}

func newUnread(topics []Topic) *unread {
	u := &unread{left: make(map[txn.PartitionID]bool)}
	for _, id := range partitionIDs(slices.DeleteFunc(slices.Clone(topics), func(t Topic) bool { return !t.Compacted() })) {
		u.left[id] = true
	}
	return u
}

func (u *unread) done(id txn.PartitionID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.left[id] {
		delete(u.left, id)
		u.read = append(u.read, id)
	}
}

// renewHolds holds compaction back in the unread partitions until ctx ends. It ignores errors:
// checkCut finds out whether they did harm.
func (c *creator) renewHolds(ctx context.Context, backup string, u *unread) {
	for {
		u.mu.Lock()
		left, read := slices.Collect(maps.Keys(u.left)), u.read
		u.read = nil
		u.mu.Unlock()
		for _, h := range []txn.CompactionHold{compactionHold(backup, compactionLease, left), compactionHold(backup, 0, read)} {
			if len(h.Partitions) > 0 {
				_, _ = c.src.holdCompactionEverywhere(ctx, h)
			}
		}
		if len(left) == 0 || pace.Sleep(ctx, renewEvery) != nil {
			return
		}
	}
}

// checkCut returns errCutSpoiled if a compaction of a partition was decided since the cut. Earlier
// ones do no harm: they end below every transaction that was open at the cut.
func (c *creator) checkCut(ctx context.Context, backup string, t Topic, index int32, planned Partition) error {
	id := t.partitionID(index)
	var now txn.Leadership
	err := retry(ctx, func() error {
		leader, err := c.src.leader(ctx, t.Name, index)
		if err != nil {
			return err
		}
		led, err := c.src.holdCompaction(ctx, []int32{leader}, compactionHold(backup, compactionLease, []txn.PartitionID{id}))
		var confirmed bool
		if now, confirmed = led[id]; !confirmed {
			c.src.forget(t.Name)
			return errors.Join(err, kerr.LeaderNotAvailable)
		}
		return nil
	})
	if err == nil && now.Compactions != planned.Compactions {
		err = errCutSpoiled
	}
	return err
}
