package tiering

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

const (
	// abandonedDelay gives a former leader's writes time to end before their objects are deleted.
	abandonedDelay = 30 * time.Second
	// deleteBatch bounds the segments of one step, so that other partitions get their turn.
	deleteBatch   = 128
	deletesAtOnce = 8
)

// delete removes some objects that the committed state has given up, and reports whether there were any.
func (j *job) delete(ctx context.Context) (found bool, err error) {
	if err := j.skipDiscarded(ctx); err != nil {
		return false, err
	}
	state := j.tier.State()
	abandoned := len(state.Abandoned) >= remote.MaxAbandoned ||
		len(state.Abandoned) > 0 && j.opts.Now().Sub(time.UnixMilli(state.Abandoned[0].Since)).Abs() >= abandonedDelay
	expired := len(state.Runs) > 0 && state.Obsolete(state.Runs[0].Oldest)
	if !abandoned && !expired {
		return false, nil
	}
	if j.opts.Store == nil {
		return false, errNoStore
	}
	defer func() {
		if errors.Is(err, ErrDeletionsHeld) { // that is no failure of this partition
			found, err = j.whileHeld(ctx, err)
		}
	}()
	if err := j.opts.MayDelete(ctx); err != nil {
		return false, err
	}
	// In another store, every deletion would succeed.
	if err := j.opts.Identity.Verify(ctx, state.Store); err != nil {
		return false, err
	}
	if abandoned {
		name := state.Abandoned[0].Name
		if err = j.catalog.of(j.tier).remove(ctx, name); err == nil {
			err = j.tier.Commit(remote.Change{Forget: &name})
		}
	}
	if runs := j.tier.State().Runs; expired && len(runs) > 0 { // uploads may have continued it
		err = errors.Join(err, j.deleteOldest(ctx, runs[0]))
	}
	return true, err
}

// deleteOldest applies retention to a run, and deletes its obsolete segments.
func (j *job) deleteOldest(ctx context.Context, run remote.Run) error {
	objects := j.catalog.of(j.tier)
	left, err := objects.segments(ctx, run)
	if err == nil {
		err = j.tier.Retain(run, left)
	}
	if err != nil {
		return err
	}
	state := j.tier.State()
	// A failure ends the batch, because retention waits for the next step, and failures can be slow.
	deletions, batch := errgroup.WithContext(ctx)
	deletions.SetLimit(deletesAtOnce)
	var goneBelow int64
	for n := 0; n < deleteBatch && len(left) > 1 && state.Obsolete(left[0].Extent); n, left = n+1, left[1:] {
		name := left[0].Name
		goneBelow = left[0].Next
		deletions.Go(func() error {
			if err := batch.Err(); err != nil {
				return err
			}
			return objects.remove(ctx, name)
		})
	}
	if err := deletions.Wait(); err != nil {
		return err
	}
	if len(left) == 1 && state.Obsolete(run.Extent) { // the newest index lists the others, so it goes last
		if err := objects.remove(ctx, run.Newest.Name); err != nil {
			return err
		}
		goneBelow = run.Next
		left = nil
	}
	// Uploads may have continued the run meanwhile. Starting over would never end while they are the faster.
	for {
		err := j.tier.Commit(remote.Change{Deleted: leaving(run, left)})
		runs := j.tier.State().Runs
		continued := len(runs) > 0 && runs[0].Oldest == run.Oldest && runs[0].Next > run.Next
		if !errors.Is(err, remote.ErrOutdated) || !continued {
			return err
		}
		run = runs[0]
		if left, err = objects.segments(ctx, run); err != nil {
			return err
		}
		left = from(left, goneBelow)
	}
}

// leaving returns the change which records that a run has only these segments left.
func leaving(run remote.Run, left []remote.Segment) *remote.Deleted {
	deleted := &remote.Deleted{Run: run.Newest.Name}
	for _, seg := range slices.Backward(left) {
		deleted.Oldest = seg.Extent
		deleted.Left += seg.Bytes
	}
	return deleted
}

const discardTimeout = 10 * time.Minute

// skipDiscarded lets uploads begin after tiering was disabled and enabled again, although the store has
// responded and refused to delete the earlier objects for discardTimeout. Those stay in the store.
func (j *job) skipDiscarded(ctx context.Context) error {
	switch state := j.tier.State(); {
	case !state.Discarded || !j.failed || j.opts.Store == nil || j.tier.Status().LagBytes == 0 || j.opts.Identity.Verify(ctx, state.Store) != nil:
		j.blockedSince = time.Time{}
	case j.blockedSince.IsZero():
		j.blockedSince = time.Now()
	case time.Since(j.blockedSince) >= discardTimeout:
		id := j.tier.Identity()
		j.opts.Logger.Warn("leaving objects that cannot be deleted in tiered storage", "topic", id.Topic, "partition", id.Index, "bytes", state.Runs[0].Bytes,
			"do", "delete the partition's unnamed objects, which raftsman cluster verify lists")
		return j.tier.Commit(remote.Change{Deleted: &remote.Deleted{Run: state.Runs[0].Newest.Name}})
	}
	return nil
}
