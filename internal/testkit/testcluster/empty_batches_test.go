package testcluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// recordReader reads partition 0 of "t" by the rule of kafkajs, which goes on after the last record that it has seen.
type recordReader struct {
	addr      string
	maxBytes  int32
	committed int8
	replica   int32
}

// offsets returns those of the records up to the first response that has none.
func (r recordReader) offsets(c *Cluster) (seen []int64, _ error) {
	client := c.Client(kgo.SeedBrokers(r.addr))
	defer client.Close()
	topics, err := kadm.NewClient(client).ListTopics(c.t.Context(), "t")
	if err != nil {
		return nil, err
	}
	for next := int64(0); ; next = seen[len(seen)-1] + 1 {
		p := kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset = next
		p.PartitionMaxBytes = r.maxBytes
		req := kmsg.NewPtrFetchRequest()
		req.MinBytes = 1
		req.MaxWaitMillis = 2000
		req.IsolationLevel = r.committed
		req.ReplicaID = r.replica
		req.ReplicaState.ID = r.replica
		req.Topics = []kmsg.FetchRequestTopic{{Topic: "t", TopicID: topics["t"].ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		resp, err := req.RequestWith(c.t.Context(), client.SeedBrokers()[0])
		if err != nil {
			return nil, err
		}
		got := resp.Topics[0].Partitions[0]
		if got.ErrorCode != 0 {
			return nil, kerr.ErrorForCode(got.ErrorCode)
		}
		before := len(seen)
		for rest := record.Batch(got.RecordBatches); len(rest) > 0; rest = rest[rest.Size():] {
			mustSucceed(c.t, record.Records(rest[:rest.Size()], func(offset, _ int64, _, _ []byte) bool {
				if offset >= next {
					seen = append(seen, offset)
				}
				return true
			}))
		}
		if len(seen) == before {
			return seen, nil
		}
	}
}

// plantGaps fills "t" with records that fill a segment each, between empty and shortened batches. It returns their offsets.
func plantGaps(c *Cluster) []int64 {
	large := strings.Repeat("x", segmentRecords<<10)
	shortened := Batch(func(b *kmsg.RecordBatch) { b.LastOffsetDelta = 2 }, large)
	c.Plant("t", record.Empty(0), Batch(nil, large), record.Empty(0), record.Empty(0), record.Empty(0), shortened, record.Empty(0),
		Batch(nil, large), Batch(nil, large), record.Empty(0))
	return []int64{1, 5, 9, 10}
}

func wantOffsets(t *testing.T, c *Cluster, r recordReader, want []int64) {
	t.Helper()
	var got []int64
	testwait.For(t, fmt.Sprintf("%+v to read", r), func() (err error) {
		got, err = r.offsets(c)
		return err
	})
	if !slices.Equal(got, want) {
		t.Errorf("%+v read the offsets %v, want %v", r, got, want)
	}
}

func TestFetchGetsPastEmptyBatches(t *testing.T) {
	t.Parallel()
	o := startOperated(t, 3, func(cfg *node.Config) { cfg.KafkaGatewayAddr = "127.0.0.1:0" })
	o.run(1, fmt.Sprintf("topic create t --partitions 1 -c segment.bytes=%d", segmentRecords<<10), 0)
	want := plantGaps(o.Cluster)
	pass(t, time.Second) // followers learn of the last commit
	leader := o.leaders(o.admin(t), "t", 1)[0]
	for _, maxBytes := range []int32{1, 100, 1 << 20} {
		for _, r := range []recordReader{
			{addr: o.Kafka[leader-1], replica: -1},
			{addr: o.Kafka[leader-1], replica: -1, committed: 1},
			{addr: o.Kafka[leader%3], replica: -2},
			{addr: o.Member(1).Node.KafkaGatewayAddr(), replica: -1},
		} {
			r.maxBytes = maxBytes
			wantOffsets(t, o.Cluster, r, want)
		}
	}
}

func TestCommittedFetchReadsOnOnlyToTheLastStableOffset(t *testing.T) {
	t.Parallel()
	o := startOperated(t, 1)
	o.run(1, "topic create t --partitions 1", 0)
	want := plantGaps(o.Cluster)
	producer := o.Client(kgo.TransactionalID("x"), kgo.TransactionTimeout(10*time.Minute))
	mustSucceed(t, producer.BeginTransaction())
	mustSucceed(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
	r := recordReader{addr: o.Kafka[0], maxBytes: 1, replica: -1, committed: 1}
	wantOffsets(t, o.Cluster, r, want)
	mustSucceed(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
	wantOffsets(t, o.Cluster, r, append(want, 12, 13))
}

func TestFetchGetsPastEmptyBatchesInTieredStorage(t *testing.T) {
	t.Parallel()
	s := startTiered(t, 1)
	s.createTiered("t", 1)
	want := plantGaps(s.Cluster)
	s.awaitEvicted("t", 10)
	for _, maxBytes := range []int32{1, 1 << 20} {
		wantOffsets(t, s.Cluster, recordReader{addr: s.Kafka[0], maxBytes: maxBytes, replica: -1}, want)
	}
}
