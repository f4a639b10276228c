package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/pace"
)

// An empty fetch below the high watermark proves nothing. A restored partition may have no batch
// there, but the node may also be downloading it from tiered storage, or lack memory for a response.

// awaitBatches is fetch, but returns no data only if there is certainly none from offset on.
func (s *source) awaitBatches(ctx context.Context, topic, topicID string, partition int32, offset int64) (data []byte, start int64, err error) {
	for until := time.Now().Add(patience); ; {
		data, start, end, err := s.fetch(ctx, topic, topicID, partition, offset)
		if err != nil || len(data) > 0 || end <= offset {
			return data, start, err
		}
		if !s.mayBeRemote(ctx, topic, partition, offset) &&
			(start < offset && s.nothingFrom(ctx, topic, topicID, partition, start, offset, end) || s.hasNone(ctx, topic, partition)) {
			return nil, start, nil
		}
		if time.Now().After(until) {
			return nil, start, noRecordsError(offset, end)
		}
		if err := pace.Sleep(ctx, retryAfter); err != nil {
			return nil, start, err
		}
	}
}

func noRecordsError(offset, end int64) error {
	return fmt.Errorf("no records arrived from offset %d for %v, and the partition ends at %d: tiered storage may be slow, "+
		"or the node's response memory may be full (--kafka-max-response-memory); use node addresses, not a gateway", offset, patience, end)
}

// mayBeRemote is false only if the leader has an offset on its disk, or knows no tiered storage.
func (s *source) mayBeRemote(ctx context.Context, topic string, partition int32, offset int64) bool {
	localStart, err := s.listOffset(ctx, topic, partition, listEarliestLocal)
	if err != nil {
		return !errors.Is(err, kerr.UnsupportedVersion)
	}
	return offset < localStart
}

// nothingFrom reports whether there is certainly no batch from next up to end. The same request also
// asks for a single byte from an earlier offset. That batch comes only if there was room for a batch of
// any length, and none at next.
func (s *source) nothingFrom(ctx context.Context, topic, topicID string, partition int32, earlier, next, end int64) bool {
	answer, err := s.ask(ctx, topic, topicID, partition, 1, next, earlier)
	if err != nil {
		return false
	}
	at, before := answer[0], answer[1]
	return at.ErrorCode == 0 && at.HighWatermark >= end && len(at.RecordBatches) == 0 && len(before.RecordBatches) > 0
}

// hasNone reports whether a partition certainly holds no record.
func (s *source) hasNone(ctx context.Context, topic string, partition int32) bool {
	offset, err := s.listOffset(ctx, topic, partition, listMaxTimestamp)
	return err == nil && offset < 0
}

// listOffset asks about one partition only, since a search in the others could cause downloads.
func (s *source) listOffset(ctx context.Context, topic string, partition int32, timestamp int64) (int64, error) {
	leader, err := s.leader(ctx, topic, partition)
	if err != nil {
		return 0, err
	}
	req, p := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.Timestamp = partition, timestamp
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	resp, err := req.RequestWith(ctx, s.broker(leader))
	if err != nil {
		return 0, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, errors.New("the response is not about one partition")
	}
	found := resp.Topics[0].Partitions[0]
	return found.Offset, kerr.ErrorForCode(found.ErrorCode)
}
