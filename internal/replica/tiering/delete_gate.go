package tiering

import (
	"context"
	"errors"
	"fmt"

	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/storage/objstore"
)

// SignsDir takes the place of a topic's id in the names of the objects by which clones see each other.
const SignsDir = "signs"

// Errors of Options.MayDelete. They are no Problem of a partition.
var (
	ErrDeletionsHeld  = errors.New("deletions from tiered storage are on hold")
	ErrStoreContested = fmt.Errorf("%w until an operator claims the store", ErrDeletionsHeld)
)

// gatedStore asks before each deletion.
type gatedStore struct {
	objstore.Store
	mayDelete func(context.Context) error
}

func (s gatedStore) Delete(ctx context.Context, name string) error {
	if err := s.mayDelete(ctx); err != nil {
		return err
	}
	return s.Store.Delete(ctx, name)
}

// withGate returns options whose store obeys MayDelete.
func (o Options) withGate() Options {
	if o.MayDelete == nil {
		o.MayDelete = func(context.Context) error { return nil }
	} else if o.Store != nil {
		o.Store = gatedStore{o.Store, o.MayDelete}
	}
	return o
}

// whileHeld does what must not wait for deletions. It applies retention, and drops the runs that would
// block uploads, whose objects stay until their topic is deleted.
func (j *job) whileHeld(ctx context.Context, held error) (progress bool, err error) {
	switch state := j.tier.State(); {
	case len(state.Runs) == 0:
	case state.Discarded && errors.Is(held, ErrStoreContested) && j.tier.Status().LagBytes > 0: // tiering was enabled again
		return true, j.tier.Commit(remote.Change{Deleted: &remote.Deleted{Run: state.Runs[0].Newest.Name}})
	case state.Start < state.End():
		run := from(state.Runs, state.Start)[0]
		if !state.Obsolete(run.Oldest) { // the partition finds that segment's expiry by itself
			break
		}
		if segments, err := j.catalog.of(j.tier).segments(ctx, run); err == nil { // the deletion will report a failure
			return false, j.tier.Retain(run, segments)
		}
	}
	return false, nil
}
