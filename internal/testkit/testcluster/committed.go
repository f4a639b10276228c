package testcluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Committed is what a consumer with read_committed finds in a replica.
type Committed struct {
	Records                          []*kgo.Record
	Start, LastStable, HighWatermark int64
}

// ReadCommitted reads a node's replica from its start to its last stable offset. Followers need
// node.ReadRack.
func ReadCommitted(ctx context.Context, client *kgo.Client, node int32, topic string, partition int32) (got Committed, err error) {
	adm := kadm.NewClient(client)
	topics, err := adm.ListTopics(ctx, topic)
	starts, err2 := adm.ListStartOffsets(ctx, topic)
	if err := errors.Join(err, err2, topics.Error(), starts.Error()); err != nil {
		return got, err
	}
	got.Start = starts[topic][partition].Offset
	for at := got.Start; ; {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, at, 256<<10
		req := kmsg.NewPtrFetchRequest()
		req.IsolationLevel, req.SessionEpoch, req.Rack = 1, -1, "nowhere" // followers serve only readers with a rack
		if at < got.LastStable {                                          // it may have to be downloaded
			req.MinBytes, req.MaxWaitMillis = 1, 5000
		}
		req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: topics[topic].ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		resp, err := req.RequestWith(ctx, client.Broker(int(node)))
		if err != nil {
			return got, err
		}
		raw := &resp.Topics[0].Partitions[0]
		fetched, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: at, IsolationLevel: kgo.ReadCommitted()}, raw, kgo.DefaultDecompressor(), nil)
		if err := errors.Join(kerr.ErrorForCode(raw.ErrorCode), fetched.Err); err != nil {
			return got, fmt.Errorf("%s/%d at offset %d: %w", topic, partition, at, err)
		}
		got.Records, got.LastStable, got.HighWatermark = append(got.Records, fetched.Records...), raw.LastStableOffset, raw.HighWatermark
		switch {
		case next >= got.LastStable:
			return got, nil
		case next == at && req.MinBytes > 0:
			return got, fmt.Errorf("%s/%d has nothing at offset %d, below the last stable offset %d", topic, partition, at, got.LastStable)
		}
		at = next
	}
}
