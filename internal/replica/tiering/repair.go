package tiering

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

var (
	// ErrRepairLevel says that the cluster cannot record another upload of a segment.
	ErrRepairLevel = fmt.Errorf("uploading it again needs feature level %d: run raftsman cluster level --raise", featurelevel.Evidence)
	errNotLocal    = errors.New("the leader has no local segment with exactly these records")
)

// A store that keeps losing the same segment gets it again after pauses that grow within these bounds.
const repairPauseMin, repairPauseMax = 10 * time.Second, time.Hour

// repairPace is when an evicting job may next have the segment at an offset uploaded.
type repairPace struct {
	offset  int64
	after   time.Time
	backoff pace.Backoff
}

// requestRepairs queues the segments that a probe has missed, and returns the error to report.
func (j *job) requestRepairs(lost []remote.Segment, cause error) error {
	if len(lost) == 0 {
		return cause
	}
	if !j.tier.HasEvidenceLevel() {
		return fmt.Errorf("%w; %w", cause, ErrRepairLevel)
	}
	p := &j.repairPace
	if p.after.IsZero() || p.offset != lost[0].Base {
		*p = repairPace{offset: lost[0].Base, backoff: pace.Backoff{Min: repairPauseMin, Max: repairPauseMax}}
	}
	if time.Now().After(p.after) {
		p.after = time.Now().Add(p.backoff.Next())
		for _, seg := range lost {
			j.repairs.add(j.tier, seg, cause)
		}
		j.Schedule(j.tier)
	}
	return cause
}

// Repair uploads a segment again that a verification has found lost. It returns the first failure of the
// store, but the leader keeps trying, and no leader evicts the segment meanwhile.
func (s *Service) Repair(ctx context.Context, t partition.Tier, lost remote.Segment) error {
	if !t.HasEvidenceLevel() {
		return ErrRepairLevel
	}
	if !lost.IsGap() { // a probe finds gaps by itself
		if err := t.Commit(remote.Change{Lost: &lost}); err != nil {
			return err
		}
	}
	r := s.repairs.add(t, lost, rejected(lost))
	for {
		s.Schedule(t) // a job that is just ending misses it
		select {
		case err := <-r.result:
			return err
		case <-s.stopped:
			return partition.ErrNotLeader
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(sweepInterval):
		}
	}
}

func rejected(seg remote.Segment) error {
	return fmt.Errorf("a verification has found offsets %d to %d missing or %w", seg.Base, seg.Next-1, remote.ErrCorrupt)
}

// repair uploads the next segment of a repair.
func (j *job) repair(ctx context.Context, r *repair) error {
	switch err := j.replaceNext(ctx, r); {
	case errors.Is(err, errNotLocal), err == nil && r.done >= r.lost.Next:
		j.repairs.end(j.tier, r, err)
	case errors.Is(err, remote.ErrOutdated):
		return err
	case err != nil:
		j.repairs.fail(j.tier, err)
		return err
	}
	return nil
}

func (j *job) replaceNext(ctx context.Context, r *repair) (err error) {
	state := j.tier.State()
	at := max(r.done, state.Local)
	if at >= min(r.lost.Next, state.End()) {
		return errNotLocal
	}
	s, err := j.catalog.of(j.tier).spliceAt(ctx, state, at)
	if err != nil {
		return err
	}
	if !s.lost.IsGap() && !r.lost.IsGap() && s.lost.Name != r.lost.Name { // it was replaced already
		r.done = r.lost.Next
		return nil
	}
	u, err := j.tier.UploadAgain(ctx, at, func() error { _, err := j.admit(ctx); return err })
	if err != nil {
		return err
	} else if u == nil {
		return errNotLocal
	}
	defer func() { err = errors.Join(err, u.Close()) }()
	if next := u.Extent.Next; next > s.lost.Next || !s.lost.IsGap() && (next < s.lost.Next || at > max(s.lost.Base, state.Start)) {
		return errNotLocal
	}
	u.Begin.Store = state.Store
	seg, err := j.send(ctx, u, s.earlier)
	if err == nil {
		err = j.tier.Commit(remote.Change{Replaced: s.with(seg)})
	}
	if err == nil {
		id := j.tier.Identity()
		j.opts.Logger.Warn("uploaded a lost segment again", "topic", id.Topic, "partition", id.Index, "object", seg.Log(), "err", r.cause,
			"do", "run raftsman cluster verify, because the store may have lost evicted segments too")
		r.done = seg.Next
	}
	return err
}

// A splice divides runs around a lost segment. One of before and earlier is empty.
type splice struct {
	old     []remote.Run
	before  []remote.Segment // stay a run of their own
	earlier []remote.Segment // are continued by the replacement
	lost    remote.Segment
	after   []remote.Segment
}

// spliceAt continues the preceding segments if it can, so that consecutive replacements form one run.
func (o objects) spliceAt(ctx context.Context, state remote.State, at int64) (s splice, err error) {
	run := len(state.Runs) - len(from(state.Runs, at))
	all, err := o.segments(ctx, state.Runs[run])
	if err != nil {
		return s, err
	}
	i := len(all) - len(from(all, at))
	s = splice{old: state.Runs[run : run+1], before: all[:i:i], lost: all[i], after: all[i+1:]}
	if s.lost.IsGap() {
		s.before = append(s.before, partOf(s.lost, s.lost.Base, at)...)
	}
	switch {
	case at == state.Start: // all before it is being deleted
	case len(s.before) == 0 && run > 0:
		if s.earlier, err = o.runToContinue(ctx, state.Runs[run-1]); s.earlier != nil {
			s.old = state.Runs[run-1 : run+1]
		}
	case continuable(s.before):
		s.before, s.earlier = nil, s.before
	}
	return s, err
}

func (s splice) with(seg remote.Segment) *remote.Replaced {
	after := append(partOf(s.lost, seg.Next, s.lost.Next), s.after...)
	runs := slices.Concat(remote.RunsOf(s.before...), remote.RunsOf(append(s.earlier, seg)...), remote.RunsOf(after...))
	return &remote.Replaced{Segment: seg, Lost: s.lost.Name, Old: s.old, New: runs}
}
