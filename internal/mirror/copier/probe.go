package copier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/model/record"
)

// A feed is probed once it has had no batch below the source's end for stuckAfter. While others get
// batches, a fetcher probes only once in that time.
const stuckAfter = 2 * time.Second

// probeStuck fetches for the feed that has waited longest, alone. Its next batch may be too large to
// share a response, or corrupt, or compaction may have removed all up to the end.
func (c *connection) probeStuck(ctx context.Context, feeds []*feed, idle bool, held *slot) error {
	now := time.Now()
	for _, f := range feeds {
		if offset, _ := f.wants(0); offset >= f.sourceEnd || f.stage == unverified {
			f.servedAt = now
		}
	}
	f := slices.MinFunc(feeds, func(a, b *feed) int { return a.servedAt.Compare(b.servedAt) })
	if now.Sub(f.servedAt) < stuckAfter || !idle && now.Sub(c.probedAt) < stuckAfter {
		return nil
	}
	c.probedAt, f.servedAt = now, now
	offset, _ := f.wants(0)
	sent, stage := f.now(), f.stage
	got, err := c.fetchOne(ctx, f, offset)
	if err != nil || len(got) != 1 {
		return err
	}
	c.readFollowers(ctx, []reply{{f, &got[0]}}, 1)
	pace.Reserve(c.router.rate, int64(len(got[0].RecordBatches)))
	f.receive(&got[0], sent, held)
	if after, _ := f.wants(0); after != offset || f.stage != stage || offset >= f.sourceEnd || f.retired.Load() {
		return nil
	}
	if len(got[0].RecordBatches) > 0 {
		f.retry(recordsError{obstaclef(batchInvalid, "the source's batch at offset %d is corrupt: its length or offsets exceed the log", offset)})
		return nil
	}
	if redirected(&got[0]) {
		f.fail(recordsError{fmt.Errorf("the source's leader refers readers to broker %d, which sends no records at offset %d", got[0].PreferredReadReplica, offset)})
		return nil
	}
	switch proven, err := c.provesGap(ctx, f, offset); {
	case err != nil:
		return err
	case !proven:
		f.fail(recordsError{fmt.Errorf("the source sends no records at offset %d, below its end at %d; its tiered storage may be slow", offset, f.sourceEnd)})
	case f.stage == comparing:
		f.stage = copying
	default:
		if step, ok := f.stepAt(offset, offset, f.follow(sent, held), sent, held); ok {
			step.GapEnd = f.sourceEnd
			f.store(step, nil, held)
		}
	}
	return nil
}

// provesGap reports whether the source certainly has no batch from offset to its end, after it has sent none.
//
// Kafka always sends a first batch from its disks, unless it throttles or redirects; a batch from the log start
// shows that it does neither. Raftsman may lack the memory.
// Only raftsman answers twice for a partition that is asked for twice, and it sends the second batch
// only if it had room for one of any size at the first offset.
func (c *connection) provesGap(ctx context.Context, f *feed, offset int64) (bool, error) {
	starts, err := c.listOffsets(ctx, []*feed{f}, listEarliestLocal)
	local, listed := starts[named{f.topic, f.index}]
	untiered := errors.Is(kerr.ErrorForCode(local.code), kerr.UnsupportedVersion)
	if err != nil || !listed || !untiered && (local.code != 0 || local.offset > offset) {
		return false, err
	}
	got, err := c.fetchOne(ctx, f, offset, max(f.sourceStart, local.offset))
	if len(got) == 2 {
		return got[0].ErrorCode == 0 && got[0].HighWatermark >= f.sourceEnd && len(got[0].RecordBatches) == 0 && len(got[1].RecordBatches) > 0, nil
	}
	compacted, _ := f.compaction()
	return len(got) == 1 && got[0].ErrorCode == 0 && compacted && endsBefore(got[0].RecordBatches, offset), err
}

// endsBefore reports whether data begins with a batch that lies below an offset.
func endsBefore(data []byte, offset int64) bool {
	b, _, err := record.NextBatch(data)
	return err == nil && b.LastOffset() < offset
}

// fetchOne asks for one batch at each offset, outside the session. It returns nothing if Kafka throttles.
func (c *connection) fetchOne(ctx context.Context, f *feed, offsets ...int64) (all []kmsg.FetchResponseTopicPartition, err error) {
	req := newFetch()
	req.MaxBytes, req.MaxWaitMillis = 1, int32(maxWait.Milliseconds())
	for _, offset := range offsets {
		addPartition(req, f, offset, 1)
	}
	resp, err := c.fetch(ctx, req)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		all = append(all, t.Partitions...)
	}
	return all, nil
}
