package clientutil

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/pace"
)

// Outcomes tells the aborted records of one topic from the others, for a reader that gets both: the member of a
// share group cannot choose its isolation level. It is for one goroutine.
type Outcomes struct {
	// Client must not be the one that consumes.
	Client *kgo.Client

	aborted map[int32]map[int64]bool // by partition and offset, of the records in the last fetch
}

// Aborted reports whether a record's transaction was aborted. It waits while that transaction or an earlier one in
// the partition is open.
func (o *Outcomes) Aborted(ctx context.Context, r *kgo.Record) (bool, error) {
	if aborted, known := o.aborted[r.Partition][r.Offset]; known {
		return aborted, nil
	}
	for {
		p, err := o.fetch(ctx, r)
		switch {
		case err == nil && p.LastStableOffset > r.Offset:
			err = o.learn(r, p)
			return o.aborted[r.Partition][r.Offset], err
		case err != nil && !Retriable(err):
			return false, err
		}
		if err := pace.Sleep(ctx, retryPause); err != nil {
			return false, err
		}
	}
}

// fetch reads committed records from r's offset on.
func (o *Outcomes) fetch(ctx context.Context, r *kgo.Record) (*kmsg.FetchResponseTopicPartition, error) {
	m, err := kadm.NewClient(o.Client).Metadata(ctx, r.Topic)
	if err != nil {
		return nil, err
	}
	t := m.Topics[r.Topic]
	if t.Err != nil {
		return nil, t.Err
	}
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition = r.Partition
	wanted.FetchOffset = r.Offset
	wanted.PartitionMaxBytes = partitionBytes
	req := kmsg.NewPtrFetchRequest()
	req.IsolationLevel = 1 // read_committed
	req.MaxBytes = partitionBytes
	req.SessionEpoch = -1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: r.Topic, TopicID: t.ID, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	resp, err := req.RequestWith(ctx, o.Client.Broker(int(t.Partitions[r.Partition].Leader)))
	if err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, fmt.Errorf("the response lacks partition %d", r.Partition)
	}
	p := &resp.Topics[0].Partitions[0]
	if p.ErrorCode == 0 && p.LastStableOffset > r.Offset && len(p.RecordBatches) == 0 {
		return nil, kerr.OffsetNotAvailable // as under a quota, or during a download from tiered storage
	}
	return p, kerr.ErrorForCode(p.ErrorCode)
}

// learn compares what the two isolation levels see of a response.
func (o *Outcomes) learn(r *kgo.Record, p *kmsg.FetchResponseTopicPartition) error {
	aborted := make(map[int64]bool)
	for _, level := range []kgo.IsolationLevel{kgo.ReadUncommitted(), kgo.ReadCommitted()} {
		opts := kgo.ProcessFetchPartitionOpts{Offset: r.Offset, IsolationLevel: level}
		seen, _ := kgo.ProcessFetchPartition(opts, p, kgo.DefaultDecompressor(), nil)
		if seen.Err != nil {
			return seen.Err
		}
		for _, one := range seen.Records {
			aborted[one.Offset] = level == kgo.ReadUncommitted()
		}
	}
	if o.aborted == nil {
		o.aborted = make(map[int32]map[int64]bool)
	}
	o.aborted[r.Partition] = aborted
	return nil
}
