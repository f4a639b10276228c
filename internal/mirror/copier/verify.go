package copier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// Timestamps of ListOffsets.
const listEarliest, listEarliestLocal = -2, -4

var errOmitted = errors.New("the source's response omits the partition")

type named struct {
	topic string
	index int32
}

// An answer is a partition's part of a ListOffsets or OffsetForLeaderEpoch response.
type answer struct {
	code   int16
	offset int64
	epoch  int32
	origin []byte // see tagged.Origin
}

// verify asks for the feeds' log starts, and where their last leader epochs end. These requests name
// topics, so a feed acts on the answers only after a fetch has confirmed the topic id.
func (c *connection) verify(ctx context.Context, feeds []*feed) error {
	if len(feeds) == 0 {
		return nil
	}
	starts, err := c.listOffsets(ctx, feeds, listEarliest)
	if err != nil {
		return err
	}
	ends, err := c.epochEnds(ctx, feeds, func(f *feed) int32 { epoch, _ := f.lastEpoch(); return epoch })
	if err != nil {
		return err
	}
	retained, err := c.listRetained(ctx, feeds, starts)
	if err != nil {
		return err
	}
	gapped := slices.DeleteFunc(slices.Clone(feeds), func(f *feed) bool { return !f.endsInGap() })
	gapEnds, err := c.epochEnds(ctx, gapped, func(f *feed) int32 { return f.stored.SourceEpoch })
	if err != nil {
		return err
	}
	for _, f := range feeds {
		start, listed := starts[named{f.topic, f.index}]
		end, answered := ends[named{f.topic, f.index}]
		gapEnd, gapAnswered := gapEnds[named{f.topic, f.index}]
		switch code := cmp.Or(start.code, end.code, gapEnd.code, retained[named{f.topic, f.index}].code); {
		case !listed || !answered || f.endsInGap() && !gapAnswered:
			f.retry(errOmitted)
		case code != 0:
			f.retry(sourceError(kerr.ErrorForCode(code)))
		case f.reversed:
			f.checkOrigin(start, retained)
		default:
			f.sourceStart, f.truncated, f.stage = start.offset, f.truncation(end, gapEnd), comparing
		}
	}
	return nil
}

// lastEpoch is the source's leader epoch that must reach up to the offset end.
func (f *feed) lastEpoch() (epoch int32, end int64) {
	if f.reversed { // a leader confirms its own epoch with a majority, so a deposed one's origin does not count
		return f.leaderEpoch, f.next
	}
	if f.last.End == 0 {
		return f.stored.SourceEpoch, f.next
	}
	return f.last.Epoch, f.last.End
}

// endsInGap reports whether compacted offsets follow the last batch. That batch says nothing about
// them, so the last leader epoch that was stored must reach their end.
func (f *feed) endsInGap() bool { return f.last.End > 0 && f.next > f.last.End }

// truncation explains how the source's answers about lastEpoch and a final gap show a divergence, or returns "".
func (f *feed) truncation(a, gap answer) string {
	const below = "the source was truncated to offset %d or below, and this copy reaches %d"
	switch epoch, end := f.lastEpoch(); {
	case a.offset < 0 || epoch < 0: // the source has no history of epochs
	case a.offset < end:
		return fmt.Sprintf(below, a.offset, f.next)
	case f.last.End > 0 && a.epoch < epoch:
		return fmt.Sprintf("the source was truncated: it has lost the records of its leader epoch %d, which this copy has below offset %d", epoch, end)
	case f.endsInGap() && gap.offset >= 0 && gap.offset < f.next:
		return fmt.Sprintf(below, gap.offset, f.next)
	}
	return ""
}

// sameBatch reports whether b, the source's first batch that reaches the end of last, is what was copied.
// Compaction removes a batch or changes its content, but never its offsets or epoch.
func sameBatch(last partition.MirroredBatch, b record.Batch, compacted bool) bool {
	now := partition.MirroredBatchOf(b)
	if _, cleaned := b.DeleteHorizon(); compacted || cleaned || hasGap(b) {
		now.CRC, now.Bytes = last.CRC, last.Bytes
	}
	return now == last || now.Base >= last.End
}

func hasGap(b record.Batch) bool { return b.NumRecords() <= b.LastOffsetDelta() }

func (c *connection) listOffsets(ctx context.Context, feeds []*feed, timestamp int64) (map[named]answer, error) {
	return c.listOffsetsAt(ctx, feeds, func(*feed) int64 { return timestamp })
}

func (c *connection) listOffsetsAt(ctx context.Context, feeds []*feed, timestamp func(*feed) int64) (map[named]answer, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	for i, f := range feeds {
		if i == 0 || f.topic != feeds[i-1].topic {
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: f.topic})
		}
		p, t := kmsg.NewListOffsetsRequestTopicPartition(), &req.Topics[len(req.Topics)-1]
		p.Partition, p.CurrentLeaderEpoch, p.Timestamp = f.index, f.leaderEpoch, timestamp(f)
		if f.reversed {
			tagged.WantOrigin.Mark(&p)
		}
		t.Partitions = append(t.Partitions, p)
	}
	resp, err := req.RequestWith(ctx, c.broker)
	if err != nil {
		return nil, err
	}
	all := make(map[named]answer, len(feeds))
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			origin, _ := tagged.Origin.Get(&p)
			all[named{t.Topic, p.Partition}] = answer{p.ErrorCode, p.Offset, p.LeaderEpoch, origin}
		}
	}
	return all, nil
}

func (c *connection) epochEnds(ctx context.Context, feeds []*feed, epochOf func(*feed) int32) (map[named]answer, error) {
	if len(feeds) == 0 {
		return nil, nil
	}
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID = -1
	for i, f := range feeds {
		if i == 0 || f.topic != feeds[i-1].topic {
			req.Topics = append(req.Topics, kmsg.OffsetForLeaderEpochRequestTopic{Topic: f.topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.OffsetForLeaderEpochRequestTopicPartition{Partition: f.index, CurrentLeaderEpoch: f.leaderEpoch, LeaderEpoch: epochOf(f)})
	}
	resp, err := req.RequestWith(ctx, c.broker)
	if err != nil {
		return nil, err
	}
	all := make(map[named]answer, len(feeds))
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			all[named{t.Topic, p.Partition}] = answer{code: p.ErrorCode, offset: p.EndOffset, epoch: p.LeaderEpoch}
		}
	}
	return all, nil
}
