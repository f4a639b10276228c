package tiering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

// ErrOtherCopy says that some nodes find an object, and others the store's marker without that object.
var ErrOtherCopy = errors.New("another copy of the store")

// evict gives up the oldest local segments that are due, as far as most nodes find them in the store now.
// It reports whether any were due.
func (j *job) evict(ctx context.Context) (found bool, err error) {
	e, due := j.tier.DueEviction()
	h, id := j.tier.History(), j.tier.Identity()
	lostFrom, loss := j.repairs.first(j.tier)
	if loss != nil {
		j.Schedule(j.tier)
	}
	if e.Offset = min(e.Offset, h.End(), lostFrom); !due || e.Offset <= h.Local {
		return false, loss
	}
	if e.Offset, err = j.confirm(ctx, Probe{id.TopicID, id.Index, h, e.Offset}); err != nil {
		if now := j.tier.State(); e.Offset < now.Local || e.Offset >= now.End() {
			return true, remote.ErrOutdated // the object was given up, and perhaps deleted, during the probe
		}
		err = fmt.Errorf("the records from offset %d on stay on the nodes: %w", e.Offset, err)
	}
	lostFrom, _ = j.repairs.first(j.tier) // a verification may have found corrupt data meanwhile
	e.Offset = min(e.Offset, lostFrom)
	if _, due = j.tier.DueEviction(); due && e.Offset > h.Local {
		err = errors.Join(err, j.tier.Commit(remote.Change{Evict: &e}))
	}
	return true, err
}

// confirm returns the offset up to which this node finds the records, and more nodes find than miss them. A
// node that cannot tell abstains, but this node's word alone is not enough if there are other replicas, or
// if nodes have contradicted it.
// Records that none finds, or that most miss, are uploaded again. The offset is valid with an error too, which says why it is
// not greater.
func (j *job) confirm(ctx context.Context, p Probe) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var others []ProbeResult
	var asking sync.WaitGroup
	if j.opts.ProbeOthers != nil && j.tier.HasEvidenceLevel() {
		asking.Go(func() { others = j.opts.ProbeOthers(ctx, j.tier.Identity().Topic, p) })
	}
	own, lost, err := j.probe(ctx, p)
	asking.Wait()
	if len(others) == 0 && jobs.StoreEvict.Last(j.problems.board, j.tier).As == jobs.StoreApart {
		return p.History.Local, fmt.Errorf("no other node confirms them, and this one may be on %w", ErrOtherCopy)
	}
	all := append([]ProbeResult{own}, others...)
	slices.SortStableFunc(all, byStored)
	var outvoted, minority jobs.Failure
	defer func() {
		jobs.StoreOutvoted.Report(j.problems.board, j.tier, outvoted)
		jobs.StoreMinority.Report(j.problems.board, j.tier, minority)
	}()
	for _, r := range all {
		if !r.Missing || r.Stored >= own.Stored {
			continue
		}
		have, miss := sidesAt(all, r.Stored)
		apart := jobs.Failure{Err: otherCopy(have, miss), Subjects: jobs.Partition(j.tier.Identity().Topic, p.Partition)}
		if len(have) < len(miss) {
			minority = apart
		}
		if len(have) <= len(miss) { // another upload would only reach this node's copy again
			return r.Stored, apart.Err
		}
		outvoted = apart
		outvoted.Nodes = []int32{r.Node}
	}
	if len(others) > 0 { // otherwise a leader on its own copy would evict whenever the real store is down
		if best := slices.MaxFunc(others, byStored); best.Stored < own.Stored {
			return best.Stored, fmt.Errorf("no other replica confirms them; node %d reports: %s", best.Node, best.Error)
		}
	}
	switch have, miss := sidesAt(all, own.Stored); {
	case own.Missing && len(have) > len(miss): // a trial of the object makes this node give up the leadership
		return own.Stored, objectError{otherCopy(have, miss), Problem{Err: err}.Object()}
	case isLost(err) && (len(have) == 0 || own.Missing && len(have) < len(miss)):
		err = j.requestRepairs(lost, err)
	case len(have) > 0 && len(miss) > 0 && err != nil:
		return own.Stored, otherCopy(have, miss)
	}
	return own.Stored, err
}

func byStored(a, b ProbeResult) int { return cmp.Compare(a.Stored, b.Stored) }

// sidesAt returns the nodes that find the record at an offset, and those that miss it or an earlier one.
func sidesAt(all []ProbeResult, offset int64) (have, miss []ProbeResult) {
	for _, r := range all {
		if r.Stored > offset {
			have = append(have, r)
		} else if r.Missing {
			miss = append(miss, r)
		}
	}
	return have, miss
}

// otherCopy names the smaller side first. No node can know which copy is the intended one.
func otherCopy(have, miss []ProbeResult) error {
	names := func(side []ProbeResult) string {
		var all []string
		for _, r := range side {
			all = append(all, fmt.Sprintf("node %d (%s)", r.Node, r.Store))
		}
		return strings.Join(all, " and ")
	}
	few, many := miss, have
	if len(have) < len(miss) {
		few, many = have, miss
	}
	return fmt.Errorf("%s must be on %w than %s; node %d reports: %s", names(few), ErrOtherCopy, names(many), miss[0].Node, miss[0].Error)
}
