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
		if errors.Is(err, ErrDeletionsHeld) { // as a failure, it would delay the job's uploads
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
	if expired {
		err = errors.Join(err, j.deleteOldest(ctx, state.Runs[0]))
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
	var deletions errgroup.Group
	deletions.SetLimit(deletesAtOnce)
	for n := 0; n < deleteBatch && len(left) > 1 && state.Obsolete(left[0].Extent); n, left = n+1, left[1:] {
		name := left[0].Name
		deletions.Go(func() error { return objects.remove(ctx, name) })
	}
	if err := deletions.Wait(); err != nil {
		return err
	}
	deleted := remote.Deleted{Run: run.Newest.Name}
	if len(left) == 1 && state.Obsolete(run.Extent) { // the newest index lists the others, so it goes last
		if err := objects.remove(ctx, run.Newest.Name); err != nil {
			return err
		}
		left = nil
	}
	for _, seg := range slices.Backward(left) {
		deleted.Oldest, deleted.Left = seg.Extent, deleted.Left+seg.Bytes
	}
	return j.tier.Commit(remote.Change{Deleted: &deleted})
}
