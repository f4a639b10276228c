package recopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
	"uuid"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/client/clientutil"
)

const fetchBytes = 4 << 20

var errChanged = errors.New("the partition has changed meanwhile, or --brokers names another cluster")

// A reader reads the records of one halt, and fails if the partition has others by now.
type reader struct {
	client *kgo.Client
	p      Partition
}

// each visits the records and transaction markers in [From, End).
func (r reader) each(ctx context.Context, visit func(*kgo.Record) error) error {
	for offset, progressed := r.p.From, time.Now(); offset < r.p.End; {
		records, next, err := r.fetch(ctx, offset)
		if err != nil || next <= offset {
			if err != nil && !clientutil.Retriable(err) || errors.Is(err, errChanged) || time.Since(progressed) > stepTimeout || pace.Sleep(ctx, retryInterval) != nil {
				return fmt.Errorf("read offset %d: %w", offset, cmp.Or(err, ctx.Err(), errors.New("the leader sends no records; see raftsman cluster health")))
			}
			continue
		}
		for _, record := range records {
			if record.LeaderEpoch > r.p.Epoch {
				return errChanged
			}
			if err := visit(record); err != nil {
				return err
			}
		}
		offset, progressed = next, time.Now()
	}
	return nil
}

func (r reader) leader(ctx context.Context) (int32, error) {
	resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &r.p.Topic}}}).RequestWith(ctx, r.client)
	if err != nil {
		return 0, err
	}
	for _, t := range resp.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return 0, err
		}
		for _, p := range t.Partitions {
			if p.Partition == r.p.Partition && uuid.UUID(t.TopicID).String() == r.p.TopicID {
				return p.Leader, nil
			}
		}
	}
	return 0, errChanged
}

func (r reader) fetch(ctx context.Context, offset int64) (records []*kgo.Record, next int64, err error) {
	leader, err := r.leader(ctx)
	if err != nil {
		return nil, 0, err
	}
	req, asked := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.SessionEpoch = 5000, 1, fetchBytes, -1
	asked.Partition, asked.FetchOffset, asked.PartitionMaxBytes = r.p.Partition, offset, fetchBytes
	id := uuid.MustParse(r.p.TopicID) // leader has compared it with a valid one
	req.Topics = []kmsg.FetchRequestTopic{{Topic: r.p.Topic, TopicID: id, Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
	resp, err := req.RequestWith(ctx, r.client.Broker(int(leader)))
	if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, 0, err
	}
	opts := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Offset: offset, Topic: r.p.Topic, Partition: r.p.Partition}
	got, next := kgo.ProcessFetchPartition(opts, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
	if got.Err == nil && got.HighWatermark >= 0 && got.HighWatermark != r.p.End {
		got.Err = errChanged
	}
	return got.Records, next, got.Err
}
