package tiering

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
	"github.com/raftsman/raftsman/internal/replica/partition/txnstate"
)

// CheckStore fails unless this node reads the store with the id now.
func (s *Service) CheckStore(ctx context.Context, id string) error {
	if s.opts.Store == nil {
		return errNoStore
	}
	return retry(ctx, func() error { return s.opts.Identity.Verify(ctx, id) })
}

// An adopter finds the uploads that continue a survivor's log.
type adopter struct {
	objects
	partition.Survivor
	minEpoch int32 // of a batch that the survivor lacks
}

// PlanAdoption returns what a recovery can take over from the store, or nil if the survivor lacks nothing.
// A plan can come with an error, which says why it ends early. The survivor's Store must be set. Leader
// epochs below minEpoch belong to a history that an earlier recovery has abandoned.
func (s *Service) PlanAdoption(ctx context.Context, id partition.Identity, survivor partition.Survivor, minEpoch int32) (*partition.Adoption, error) {
	if survivor.Discarded { // later uploads began only after the deletion of these
		survivor.Runs, survivor.Discarded = nil, false
	}
	uncached := newCatalog(s.opts.Store, s.opts.ClusterID, verifyIndexBytes)
	a := adopter{uncached.partition(id.TopicID, id.Index, func() remote.History { return survivor.History }), survivor, max(minEpoch, survivor.EpochAt(survivor.Next))}
	evicted, local, err := a.divide(ctx)
	if err != nil {
		return nil, err
	}
	all, err := a.list(ctx, 0, math.MaxInt64)
	if err != nil {
		return nil, err
	}
	uploads, err := a.ownUploads(ctx, all, local)
	if err == nil {
		err = s.CheckStore(ctx, a.Store) // an unmounted directory lists as empty
	}
	if err != nil {
		return nil, err
	}
	chain, fork := a.chain(uploads)
	if n := len(chain); n == 0 || chain[n-1].Next <= a.End() || chain[n-1].Next <= a.Next && a.Stored <= a.End() {
		return nil, fork
	}
	plan := &partition.Adoption{Partition: id, History: a.History}
	h, last := &plan.History, chain[len(chain)-1]
	h.Runs, h.Pending, h.Abandoned = evicted, remote.Name{}, nil
	if !slices.ContainsFunc(all, func(u listed) bool { return u.Base < chain[0].Base && u.logBytes > 0 }) {
		h.State = h.WithStart(chain[0].Base) // retention or a trim has deleted all earlier objects
	}
	a.appendRuns(plan, chain, s.opts.Now().UnixMilli())
	plan.Unmarked = txnstate.MarkersFrom(last.index.Aborted, last.Next)
	if h.Epochs, err = a.epochs(ctx, chain); err != nil {
		return nil, err
	}
	return plan, fork
}

// divide returns the survivor's runs up to its local start, and its recorded segments from there on.
func (a adopter) divide(ctx context.Context) (evicted []remote.Run, local []remote.Segment, err error) {
	for _, run := range a.Runs {
		if run.Next <= a.Local {
			evicted = append(evicted, run)
			continue
		}
		all, err := a.segments(ctx, run)
		if err != nil {
			return nil, nil, err
		}
		rest := from(all, a.Local)
		evicted, local = append(evicted, remote.RunsOf(all[:len(all)-len(rest)]...)...), append(local, rest...)
	}
	return evicted, local, nil
}

// chain picks consecutive uploads from the survivor's local start on. It stops with an error where it
// cannot tell which history is the partition's.
func (a adopter) chain(uploads []*upload) (chain []*upload, err error) {
	at, cloned := a.Local, slices.ContainsFunc(uploads, func(u *upload) bool { return u.cloned })
	uploads = slices.DeleteFunc(uploads, func(u *upload) bool { return u.standing == foreign || !u.whole })
	for len(uploads) > 0 {
		n := 1
		for n < len(uploads) && uploads[n].Base == uploads[0].Base {
			n++
		}
		rivals := uploads[:n]
		uploads = uploads[n:]
		best := slices.MaxFunc(rivals, func(a, b *upload) int { return cmp.Compare(a.standing, b.standing) })
		differs := func(u *upload) bool { return !u.sameRecords(best.candidate) }
		switch {
		case best.Next <= at:
		case chain != nil && best.Base == at && chain[len(chain)-1].contradicts(best.parent):
			return nil, a.fork(a.Local)
		case best.standing != recorded && (slices.ContainsFunc(rivals, differs) || cloned && best.Base > at || chain != nil && best.Base < at):
			return chain, a.fork(at)
		default:
			chain, at = append(chain, best), best.Next
		}
	}
	return chain, nil
}

func (a adopter) fork(offset int64) error {
	return fmt.Errorf("from offset %d on, %s/%s has objects of two histories, such as a clone's: move the foreign ones away", offset, a.store, a.prefix)
}

// appendRuns adds the chain to the plan, with gaps for what is missing. now dates records without timestamps.
func (a adopter) appendRuns(plan *partition.Adoption, chain []*upload, now int64) {
	h, at := &plan.History, a.Local
	if h.Start > a.Start {
		at = a.Start
	}
	var run []remote.Segment
	for _, u := range chain {
		if u.MaxTimestamp < 0 {
			u.MaxTimestamp = now
		}
		if n := len(run); n == 0 || u.parent.Name != run[n-1].Name || u.listsFrom > run[0].Base {
			h.Runs, run = append(h.Runs, remote.RunsOf(run...)...), nil
			if end := h.End(); end < u.Base {
				h.Runs = append(h.Runs, remote.RunsOf(remote.Gap(end, remote.Extent{Next: u.Base, MaxTimestamp: u.MaxTimestamp}))...)
			}
		}
		if at < u.Base {
			plan.Missing = append(plan.Missing, [2]int64{at, u.Base})
		}
		h.State = h.WithWriter(u.Segment, h.Writers != nil)
		run, at = append(run, u.Segment), u.Next
	}
	h.Runs = append(h.Runs, remote.RunsOf(run...)...)
}

// epochs continues the survivor's leader epochs through the chain. It finds each change by bisection.
func (a adopter) epochs(ctx context.Context, chain []*upload) ([]remote.Epoch, error) {
	var ends []int64 // of the chunks that the survivor lacks
	for _, u := range chain {
		for _, c := range from(u.index.Chunks, a.Next) {
			ends = append(ends, c.Next)
		}
	}
	all, current := slices.Clone(a.Epochs), a.EpochAt(a.Next)
	// visit adds the epochs that begin in some chunks. The last of these must be downloaded in any case.
	var visit func(ends []int64) error
	visit = func(ends []int64) error {
		if len(ends) == 0 {
			return nil
		}
		last := len(ends) - 1
		batches, err := a.batchesAt(ctx, from(chain, ends[last]-1)[0].candidate, ends[last]-1)
		if err != nil && !isLost(err) {
			return err
		}
		var starts []remote.Epoch
		for _, b := range batches {
			if n := len(starts); n == 0 || starts[n-1].Epoch != b.LeaderEpoch() {
				starts = append(starts, remote.Epoch{Epoch: b.LeaderEpoch(), Start: max(b.BaseOffset(), a.Next)})
			}
		}
		for _, half := range [][]int64{ends[:last/2], ends[last/2 : last]} {
			if len(starts) == 0 || starts[0].Epoch > current {
				if err := visit(half); err != nil {
					return err
				}
			}
		}
		for _, e := range starts {
			if e.Epoch > current {
				all, current = append(all, e), e.Epoch
			}
		}
		return nil
	}
	err := visit(ends)
	return all, err
}
