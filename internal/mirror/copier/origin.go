package copier

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

var errNotPromoted = errors.New("the source does not report this partition as promoted; see raftsman mirror status there")

// A reversal is the log of a former primary's partition, which is about to follow its own copy.
type reversal struct {
	topicID   string
	offsets   partition.Offsets
	compacted bool
	epochEnd  func(epoch int32) (found int32, end int64, err error)
	// batchAt returns the first batch that reaches an offset, or nil if there is none on the local disk.
	batchAt func(offset int64) (record.Batch, error)
	// deleted counts the offsets below the log start that the source's retention keeps. After the next
	// switch, the source would follow that start, and delete them too.
	deleted int64
}

// judge returns the step that ends the verification, given the source's encoded partition.Origin.
func (r reversal) judge(encoded []byte) (step partition.MirrorStep, err error) {
	var o partition.Origin
	if len(encoded) == 0 {
		return step, errNotPromoted
	} else if err := json.Unmarshal(encoded, &o); err != nil {
		return step, fmt.Errorf("read the origin of the source's partition: %w", err)
	}
	why, err := r.mismatch(o)
	at, end := r.offsets.Start, r.offsets.HighWatermark
	switch common := min(o.Stable, o.End, r.offsets.LastStable); {
	case err != nil:
		return step, fmt.Errorf("compare the local log with the source: %w", err)
	case why != "":
	case common == end && r.deleted > 0:
		return partition.MirrorStep{DivergedAt: &end, Halt: fmt.Sprintf("this cluster has deleted offsets %d to %d, which the source keeps: "+
			"raftsman mirror recopy copies them again", at-r.deleted, at-1)}, nil
	case common == end:
		return partition.MirrorStep{Verified: true, SourcePosition: partition.SourcePosition{SourceEnd: end, CaughtUp: max(o.Time, 1), Synced: true}}, nil
	case common < o.End:
		at, why = max(at, common), fmt.Sprintf("transactions were open when the source was promoted at offset %d", o.End)
	default:
		at, why = max(at, common), fmt.Sprintf("the source was promoted at offset %d, and this log ends at %d", o.End, end)
	}
	return partition.MirrorStep{DivergedAt: &at, Halt: fmt.Sprintf("%s, so only this cluster may have the records from offset %d on: "+
		"raftsman mirror recopy saves them, and replaces the partition with the source's", why, at)}, nil
}

// mismatch says why the source's log does not begin with a part of this one, or returns "". It makes the
// checks that the source's own feed would have made next.
func (r reversal) mismatch(o partition.Origin) (string, error) {
	const lost = "this log has lost records that the source had copied"
	switch {
	case o.TopicID != r.topicID:
		return "the source's partition is not a copy of this one", nil
	case o.Halted:
		return "the source's copy had halted before its promotion", nil
	case o.End > r.offsets.HighWatermark:
		return lost, nil
	case o.End <= 0:
		return "", nil
	}
	if o.Last.End < o.End { // no batch was copied since a reversal, or compaction has left a gap
		if _, end, err := r.epochEnd(o.Epoch); err != nil || end < o.End {
			return lost, err
		}
	}
	if o.Last.End == 0 {
		return "", nil
	}
	if epoch, end, err := r.epochEnd(o.Last.Epoch); err != nil || epoch < o.Last.Epoch || end < o.Last.End {
		return lost, err
	}
	if b, err := r.batchAt(o.Last.End - 1); err != nil || b != nil && !sameBatch(o.Last, b, r.compacted) {
		return lost, err
	}
	return "", nil
}

// listRetained returns the source's first unexpired offsets, for the feeds of a failback whose logs start later.
// In a planned switch, that only means that the source has missed the last trim.
func (c *connection) listRetained(ctx context.Context, feeds []*feed, starts map[named]answer) (map[named]answer, error) {
	var later []*feed
	from := map[*feed]int64{}
	for _, f := range feeds {
		var o partition.Origin
		start := starts[named{f.topic, f.index}]
		if !f.reversed || start.offset >= f.first || json.Unmarshal(start.origin, &o) != nil || o.Retains == nil {
			continue
		}
		if v := f.router.copier.opts.Store.View(); v.Mirrors[v.Topics.Get(f.topic).Mirror.Name].Switch.Failback {
			later, from[f] = append(later, f), cmp.Or(*o.Retains, listEarliest)
		}
	}
	if len(later) == 0 {
		return nil, nil
	}
	all, err := c.listOffsetsAt(ctx, later, func(f *feed) int64 { return from[f] })
	if err == nil && len(all) < len(later) {
		err = errOmitted
	}
	return all, err
}

// checkOrigin prepares the verdict on a reversed partition. The next fetch confirms the source's topic id.
func (f *feed) checkOrigin(start answer, retained map[named]answer) {
	p := f.mirror.Partition()
	r := reversal{topicID: p.Identity().TopicID, epochEnd: p.EpochEnd, batchAt: f.localBatch}
	r.offsets, _ = p.Offsets()
	r.compacted, _ = f.mirror.Compaction()
	if first, asked := retained[named{f.topic, f.index}]; asked && first.offset >= 0 {
		r.deleted = r.offsets.Start - first.offset
	}
	step, err := r.judge(start.origin)
	if err != nil {
		f.retry(err)
		return
	}
	step.SourceEpoch, step.CaughtUp = f.leaderEpoch, min(step.CaughtUp, f.now().UnixMilli())
	f.sourceStart, f.verdict, f.stage = start.offset, step, comparing
}

// storeVerdict ends the check of the origin. The feed then starts over, like any other.
func (f *feed) storeVerdict(held *slot) {
	f.store(f.verdict, nil, held)
	if f.stage = unverified; f.verdict.Halt != "" {
		f.router.log.Error("a reversed partition has diverged", "topic", f.topic, "partition", f.index, "reason", f.verdict.Halt, "do", diverged.remedy(f.router.name, f.topic))
		f.retry(errors.New(f.verdict.Halt))
	}
}

func (f *feed) localBatch(offset int64) (record.Batch, error) {
	p := f.mirror.Partition()
	if offset < p.Tier().State().Local {
		return nil, nil
	}
	got, err := p.Fetch(partition.Fetch{Offset: offset, MaxBytes: 1, MinOne: true})
	if err != nil || got.Data.Len() == 0 {
		return nil, err
	}
	defer got.Data.Release()
	b, _, err := record.NextBatch(bytes.Join(got.Data.Bytes(), nil))
	return b, err
}
