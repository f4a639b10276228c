package tiering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

const (
	// evictBatch bounds the segments of one eviction. They are probed at the same time.
	evictBatch = 16
	// probeTimeout bounds the age of the evidence when some of the store's responses are slow.
	probeTimeout = 30 * time.Second
)

// evict gives up the oldest local segments that are due, as far as the store has them now. It reports
// whether any were due.
func (j *job) evict(ctx context.Context) (found bool, err error) {
	e, due := j.tier.DueEviction()
	state := j.tier.State()
	if e.Offset = min(e.Offset, state.End()); !due || e.Offset <= state.Local {
		return false, nil
	}
	if e.Offset, err = j.probe(ctx, state, e.Offset); err != nil {
		if now := j.tier.State(); e.Offset < now.Local || e.Offset >= now.End() {
			return true, remote.ErrOutdated // the object was given up, and perhaps deleted, during the probe
		}
		err = fmt.Errorf("the records from offset %d on stay on the nodes: %w", e.Offset, err)
	}
	if _, due = j.tier.DueEviction(); due && e.Offset > state.Local {
		err = errors.Join(err, j.tier.Commit(remote.Change{Evict: &e}))
	}
	return true, err
}

// probe returns an offset, at most limit, up to which the store has the local records. The offset is
// valid with an error too, which says why it is not greater.
func (j *job) probe(ctx context.Context, state remote.State, limit int64) (stored int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	uncached := newCatalog(j.opts.Store, j.opts.ClusterID, verifyIndexBytes) // the readers' cache would hide a lost index
	stored, err = uncached.of(j.tier).storedUpTo(ctx, state, limit)
	// The marker is read last, in case the store has disappeared meanwhile.
	if err := cmp.Or(j.opts.Identity.Verify(ctx, state.Store), ctx.Err()); err != nil {
		return state.Local, err
	}
	return stored, err
}

// storedUpTo checks what a reader needs for one batch of segments: the list of their run, their indexes,
// and data objects of the recorded length. Its results are those of probe.
func (o objects) storedUpTo(ctx context.Context, state remote.State, limit int64) (int64, error) {
	stored := state.Local
	segments, err := o.segments(ctx, from(state.Runs, stored)[0])
	if err != nil {
		return stored, err
	}
	segments = from(segments, stored)
	if err := o.checkCovers(segments[0], stored); err != nil {
		return stored, err
	}
	segments = slices.DeleteFunc(segments, func(s remote.Segment) bool { return s.Base >= limit })
	errs := make([]error, min(len(segments), evictBatch))
	var probes sync.WaitGroup
	for i := range errs {
		probes.Go(func() {
			if _, errs[i] = o.index(ctx, segments[i]); errs[i] == nil {
				errs[i] = o.checkLength(ctx, segments[i])
			}
		})
	}
	probes.Wait()
	for i, err := range errs {
		if err != nil {
			return stored, err
		}
		stored = min(segments[i].Next, limit)
	}
	return stored, nil
}
