package redrive

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	fetchBytes, fetchWaitMillis = 256 << 10, 500
	logEnd, logStart            = -1, -2 // timestamps in ListOffsets
)

var (
	errEmptyResponse = errors.New("the node returns no data; see raftsman cluster health")
	errNoTopic       = lasting{errors.New("the topic does not exist; raftsman topic list shows all")}
	errRecreated     = lasting{errors.New("the topic was created again meanwhile; repeat the command")}
)

// A partition is one of a topic with jobs or with letters.
type partition struct {
	topic string
	index int32
}

// A reader fetches at single offsets, which the client's consumer cannot do. It retries until its timeout.
type reader struct {
	client       *kgo.Client
	timeout      time.Duration
	decompressor kgo.Decompressor
	ids          map[string][16]byte
	leaders      map[partition]int32
}

func newReader(client *kgo.Client, timeout time.Duration) reader {
	return reader{client, timeout, kgo.DefaultDecompressor(), map[string][16]byte{}, map[partition]int32{}}
}

// describe finds a topic's leaders, and returns the number of its partitions.
func (r reader) describe(ctx context.Context, topic string) (int32, error) {
	resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(ctx, r.client)
	if err != nil || len(resp.Topics) != 1 {
		return 0, cmp.Or(err, errEmptyResponse)
	}
	t := resp.Topics[0]
	switch id, known := r.ids[topic]; {
	case t.ErrorCode == kerr.UnknownTopicOrPartition.Code:
		return 0, errNoTopic
	case t.ErrorCode != 0:
		return 0, kerr.ErrorForCode(t.ErrorCode)
	case known && id != t.TopicID:
		return 0, errRecreated
	}
	r.ids[topic] = t.TopicID
	for _, p := range t.Partitions {
		r.leaders[partition{topic, p.Partition}] = p.Leader
	}
	return int32(len(t.Partitions)), nil
}

func (r reader) atLeader(ctx context.Context, p partition, request func(context.Context, *kgo.Broker) error) error {
	return retry(ctx, r.timeout, func(ctx context.Context) error {
		if _, known := r.leaders[p]; !known {
			if _, err := r.describe(ctx, p.topic); err != nil {
				return err
			}
		}
		var err error = kerr.LeaderNotAvailable
		if leader, known := r.leaders[p]; known && leader >= 0 {
			err = request(ctx, r.client.Broker(int(leader)))
		}
		if err != nil {
			delete(r.leaders, p)
		}
		return err
	})
}

// bound returns a partition's logStart or logEnd.
func (r reader) bound(ctx context.Context, p partition, which int64) (offset int64, err error) {
	err = r.atLeader(ctx, p, func(ctx context.Context, leader *kgo.Broker) error {
		req, asked := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
		asked.Partition, asked.Timestamp = p.index, which
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: p.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked}}}
		resp, err := req.RequestWith(ctx, leader)
		if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return cmp.Or(err, errEmptyResponse)
		}
		offset = resp.Topics[0].Partitions[0].Offset
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
	return offset, err
}

// A page has all records that exist from some offset up to next.
type page struct {
	records []*kgo.Record
	next    int64
	trimmed bool // next is the log start
}

// read returns a page that ends above an offset, which must be below the log's end.
func (r reader) read(ctx context.Context, p partition, offset int64) (got page, err error) {
	err = r.atLeader(ctx, p, func(ctx context.Context, leader *kgo.Broker) error {
		req, asked := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		asked.Partition, asked.FetchOffset, asked.PartitionMaxBytes = p.index, offset, fetchBytes
		req.MinBytes, req.MaxBytes, req.MaxWaitMillis, req.SessionEpoch = 1, fetchBytes, fetchWaitMillis, -1
		req.Topics = []kmsg.FetchRequestTopic{{Topic: p.topic, TopicID: r.ids[p.topic], Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
		resp, err := req.RequestWith(ctx, leader)
		if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return cmp.Or(err, errEmptyResponse)
		}
		fetched, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: offset, Partition: p.index}, &resp.Topics[0].Partitions[0], r.decompressor, nil)
		if got = (page{records: fetched.Records, next: next}); next <= offset { // as during a download from tiered storage
			return cmp.Or(fetched.Err, errEmptyResponse)
		}
		return fetched.Err
	})
	if errors.Is(err, kerr.OffsetOutOfRange) {
		if start, err := r.bound(ctx, p, logStart); err != nil || start > offset {
			return page{next: start, trimmed: true}, err
		}
	}
	return got, err
}

// find returns the record at an offset that the page covers, or nil. It drops the records before it.
func (p *page) find(offset int64) *kgo.Record {
	for ; len(p.records) > 0 && p.records[0].Offset <= offset; p.records = p.records[1:] {
		if p.records[0].Offset == offset {
			return p.records[0]
		}
	}
	return nil
}
