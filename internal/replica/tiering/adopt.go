package tiering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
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

// PlanAdoption returns what a recovery can take over from the store, or nil. A plan replaces the survivor's
// segments, so it consists of verified, consecutive uploads from its oldest unexpired local record on.
// It first uploads the segments that the store has lost and the survivor has.
// An error says why uploads are left behind, and can come with a plan. The survivor's Store must be set. Leader
// epochs below minEpoch belong to a history that an earlier recovery has abandoned.
func (s *Service) PlanAdoption(ctx context.Context, id partition.Identity, survivor partition.Survivor, minEpoch int32) (*partition.Adoption, error) {
	if survivor.Discarded { // later uploads began only after the deletion of these
		survivor.Runs, survivor.Discarded = nil, false
	}
	uncached := newCatalog(s.opts.Store, s.opts.ClusterID, verifyIndexBytes)
	a := adopter{uncached.partition(id.TopicID, id.Index, func() remote.History { return survivor.History }), survivor, max(minEpoch, survivor.EpochAt(survivor.Next))}
	for filled := make(map[holeError]bool); ; {
		plan, err := s.searchAdoption(ctx, id, a)
		hole, ok := errors.AsType[holeError](err)
		if !ok || isLost(err) || filled[hole] { // another upload would not displace a corrupt one
			return plan, err
		}
		if ok, failure := a.refill(ctx, hole); failure != nil {
			return plan, fmt.Errorf("%w; the upload of the survivor's copy has failed: %w", err, failure)
		} else if !ok {
			return plan, err
		}
		filled[hole] = true
	}
}

func (s *Service) searchAdoption(ctx context.Context, id partition.Identity, a adopter) (*partition.Adoption, error) {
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
	chain, cause := a.chain(uploads)
	var plan *partition.Adoption
	if a.gains(chain) {
		plan, err = a.plan(ctx, all, evicted, chain, s.opts.Now().UnixMilli())
		cause = cmp.Or(err, cause)
	}
	end := a.Next
	if plan != nil {
		plan.Partition, end = id, max(end, plan.History.End())
	}
	if stored := storedEnd(all, uploads); stored > end {
		cause = cmp.Or(cause, fmt.Errorf("their objects in %s/%s are corrupt, or belong to a clone or to the history before an earlier recovery", a.store, a.prefix))
		cause = fmt.Errorf("offsets %d to at least %d are not taken over: %w", end, stored-1, cause)
	}
	return plan, cause
}

// storedEnd returns an offset that the data objects of any history are known to reach.
func storedEnd(all []listed, uploads []*upload) (end int64) {
	next := make(map[remote.Name]int64, len(uploads))
	for _, u := range uploads {
		next[u.Name] = u.Next
	}
	for _, l := range all {
		if l.logBytes > 0 {
			end = max(end, l.Base+1, next[l.Name])
		}
	}
	return end
}

// gains reports whether a chain has records that the survivor lacks.
func (a adopter) gains(chain []*upload) bool {
	n := len(chain)
	return n > 0 && chain[n-1].Next > a.End() && (chain[n-1].Next > a.Next || a.Log.Start > a.End())
}

// plan takes over the intact beginning of a chain. It can return both a plan and the reason for its end.
func (a adopter) plan(ctx context.Context, all []listed, evicted []remote.Run, chain []*upload, now int64) (*partition.Adoption, error) {
	plan, first := &partition.Adoption{History: a.History}, chain[0].Base
	h := &plan.History
	h.Runs, h.Pending, h.Abandoned, h.Lost = evicted, remote.Name{}, nil, nil
	if a.Local == a.Start || !slices.ContainsFunc(all, func(u listed) bool { return u.Base < min(first, a.Local) && u.logBytes > 0 }) {
		h.State = h.WithStart(first) // no evicted record is left
	}
	// Releases cannot read gaps in a state.
	newGap := func(r remote.Run) bool {
		return (r.Newest.IsGap() || r.Previous.IsGap() && r.Previous.Next > 0) && !slices.Contains(a.Runs, r)
	}
	h.Runs = slices.DeleteFunc(h.Runs, func(r remote.Run) bool { return newGap(r) && h.Obsolete(r.Extent) })
	if i := slices.IndexFunc(h.Runs, newGap); i >= 0 {
		return nil, a.hole(h.Floor(h.Runs[i]), h.Runs[i].Next)
	} else if h.End() < first {
		return nil, a.hole(h.End(), first)
	}
	bytes := chain[len(chain)-1].Bytes // stands for the lost active segment, which retention has counted too
	for _, u := range chain {
		bytes += u.Bytes
	}
	if plan.ExpiredBefore = a.ExpiredBefore(bytes, now); plan.Drops(a.Log) {
		return nil, fmt.Errorf("%w; or give --prefer-tiered-storage, which destroys the survivor's copy of them", a.hole(a.Local, first))
	}
	if h.Start > a.Start {
		plan.Missing = [][2]int64{{a.Start, h.Start}}
	}
	chain, err := a.scan(ctx, plan, chain, now)
	if !a.gains(chain) {
		return nil, err
	}
	appendRuns(h, chain, now)
	return plan, err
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

// chain picks consecutive uploads from the survivor's local start on. It stops with an error at a hole, and
// where it cannot tell which history is the partition's.
func (a adopter) chain(uploads []*upload) (chain []*upload, err error) {
	at, cloned := a.Local, slices.ContainsFunc(uploads, func(u *upload) bool { return u.cloned })
	uploads = slices.DeleteFunc(slices.Clone(uploads), func(u *upload) bool { return u.standing == foreign || !u.whole })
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
		case chain != nil && best.Base > at:
			return chain, a.hole(at, best.Base)
		default:
			chain, at = append(chain, best), best.Next
		}
	}
	return chain, nil
}

func (a adopter) fork(offset int64) error {
	return fmt.Errorf("from offset %d on, %s/%s has objects of two histories, such as a clone's: move the foreign ones away", offset, a.store, a.prefix)
}

// appendRuns adds the chain to h. now dates records without timestamps.
func appendRuns(h *remote.History, chain []*upload, now int64) {
	var run []remote.Segment
	for _, u := range chain {
		if u.MaxTimestamp < 0 {
			u.MaxTimestamp = now
		}
		if n := len(run); n == 0 || u.parent.Name != run[n-1].Name || u.listsFrom > run[0].Base {
			h.Runs, run = append(h.Runs, remote.RunsOf(run...)...), nil
		}
		h.State = h.WithWriter(u.Segment, h.Writers != nil)
		run = append(run, u.Segment)
	}
	h.Runs = append(h.Runs, remote.RunsOf(run...)...)
}
