package testcluster

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/replica/integrity"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// rawProducer sends batches as they are to partition 0 of a topic.
type rawProducer struct {
	t      *testing.T
	client *kgo.Client
	topic  string
}

func (c *Cluster) rawProducer(t *testing.T, topic string, config map[string]*string) rawProducer {
	t.Helper()
	p := rawProducer{t, c.Client(), topic}
	if _, err := kadm.NewClient(p.client).CreateTopic(t.Context(), 1, -1, config, topic); err != nil {
		t.Fatal(err)
	}
	led(t, kadm.NewClient(p.client), topic)
	return p
}

func (p rawProducer) send(acks int16, batch []byte) (offset int64, err error) {
	p.t.Helper()
	for {
		if offset, err = p.sendOnce(acks, batch); !errors.Is(err, kerr.NotLeaderForPartition) {
			return offset, err
		}
	}
}

func (p rawProducer) sendOnce(acks int16, batch []byte) (offset int64, err error) {
	p.t.Helper()
	topics, err := kadm.NewClient(p.client).ListTopics(kadm.WithAuthorizedOps(p.t.Context()), p.topic)
	if err != nil {
		p.t.Fatal(err)
	}
	if err := topics[p.topic].Partitions[0].Err; err != nil {
		return -1, err
	}
	req := kmsg.NewPtrProduceRequest()
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: p.topic, TopicID: topics[p.topic].ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
	via := p.client
	if acks != -1 { // the client sets them
		via, err = kgo.NewClient(append(p.client.Opts(), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())...)
		if err != nil {
			p.t.Fatal(err)
		}
		defer via.Close()
	}
	resp, err := req.RequestWith(p.t.Context(), via.Broker(int(topics[p.topic].Partitions[0].Leader)))
	if err != nil {
		p.t.Fatal(err)
	}
	r := resp.Topics[0].Partitions[0]
	return r.BaseOffset, kerr.ErrorForCode(r.ErrorCode)
}

// want sends a batch and expects an error, or with nil an offset.
func (p rawProducer) want(what string, batch []byte, code error, offset int64) {
	p.t.Helper()
	if got, err := p.send(-1, batch); !errors.Is(err, code) || code == nil && got != offset {
		p.t.Errorf("%s: offset %d, %v; want %d, %v", what, got, err, offset, code)
	}
}

func sequenced(producer int64, sequence int32, values ...string) []byte {
	return Batch(func(b *kmsg.RecordBatch) { b.ProducerID, b.ProducerEpoch, b.FirstSequence = producer, 0, sequence }, values...)
}

func TestUnknownProducers(t *testing.T) {
	t.Parallel()
	var ahead atomic.Int64
	c := Start(t, 1, func(cfg *node.Config) {
		cfg.UpkeepInterval = 20 * time.Millisecond
		cfg.Clock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	})
	p := c.rawProducer(t, "t", map[string]*string{"max.message.bytes": text("1000")})
	p.want("a producer that ends", sequenced(900, 0, "once"), nil, 0)
	ahead.Store(int64(25 * time.Hour))
	testwait.True(t, "the producer to expire", func() bool {
		known, err := kadm.NewClient(p.client).DescribeProducers(t.Context(), kadm.TopicsSet{"t": {0: {}}})
		return err == nil && len(known["t"].Partitions[0].ActiveProducers) == 0
	})
	half := strings.Repeat("x", 600)

	// This client splits a batch that was too large.
	p.want("too large", sequenced(1, 0, half, half), kerr.MessageTooLarge, 0)
	p.want("in flight behind it", sequenced(1, 2, "third"), kerr.NotEnoughReplicas, 0)
	p.want("its first half", sequenced(1, 0, half), nil, 1)
	p.want("the third before the second", sequenced(1, 2, "third"), kerr.OutOfOrderSequenceNumber, 0)
	p.want("its second half", sequenced(1, 1, half), nil, 2)
	p.want("the third", sequenced(1, 2, "third"), nil, 3)
	p.want("other records at a used sequence", sequenced(1, 0, "a", "b"), kerr.OutOfOrderSequenceNumber, 0)

	// This one gives it up.
	p.want("too large", sequenced(2, 0, half, half), kerr.MessageTooLarge, 0)
	p.want("the next", sequenced(2, 2, "next"), kerr.NotEnoughReplicas, 0)
	p.want("the next, again", sequenced(2, 2, "next"), nil, 4)

	// The expired one has lost a batch on the way.
	p.want("the later batch", sequenced(900, 2, "c"), kerr.NotEnoughReplicas, 0)
	p.want("the lost one", sequenced(900, 1, "b"), kerr.NotEnoughReplicas, 0)
	p.want("the later batch, again", sequenced(900, 2, "c"), kerr.NotEnoughReplicas, 0)
	p.want("the lost one, again", sequenced(900, 1, "b"), nil, 5)
	p.want("the later batch, in order", sequenced(900, 2, "c"), nil, 6)
}

func TestBatchesAreValidated(t *testing.T) {
	t.Parallel()
	c := Start(t, 1, nil)
	p := c.rawProducer(t, "t", nil)
	garbled := func() []byte { return Batch(func(b *kmsg.RecordBatch) { b.Attributes = 1 }, "this is", "no gzip") }
	p.want("not gzip", garbled(), kerr.InvalidRecord, 0)
	p.want("a record too many", Batch(func(b *kmsg.RecordBatch) { b.NumRecords, b.LastOffsetDelta = 1, 0 }, "a", "b"), kerr.InvalidRecord, 0)
	p.want("dated 1969", Batch(func(b *kmsg.RecordBatch) { b.FirstTimestamp, b.MaxTimestamp = -86_400_000, -86_400_000 }, "old"), nil, 0)
	p.want("a header that understates the time", Batch(func(b *kmsg.RecordBatch) { b.MaxTimestamp = 5 }, "new"), nil, 1)
	found, err := kadm.NewClient(p.client).ListOffsetsAfterMilli(t.Context(), 1000, "t")
	if err != nil || found["t"][0].Offset != 1 {
		t.Errorf("search by time: %+v, %v", found, err)
	}
	c.mustBeClean(1)

	// What an earlier version stored is found.
	c.rawProducer(t, "old", nil)
	c.Plant("old", Batch(nil, "a"), garbled(), Batch(nil, "b"))
	v := c.mustVerify(1, integrity.VerifyOptions{})
	if d := v.differences; len(d) != 1 || d[0].Kind != integrity.KindUnreadable || d[0].Offset != 1 || d[0].Last != 2 || !strings.Contains(d[0].Copies[0].Reason, "gzip") {
		t.Errorf("%+v", v)
	}
}

func TestMinInSyncAboveMajority(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, nil)
	p := c.rawProducer(t, "t", map[string]*string{"min.insync.replicas": text("5")}) // all three, then
	leader := c.inSync(t, "t", 3)
	p.want("with all replicas", Batch(nil, "0"), nil, 0)
	ends := make(map[uint64]bool)
	for id := int32(1); id <= 3; id++ {
		ends[c.survivor(t, id, "t").LastIndex] = true
	}
	if len(ends) != 1 {
		t.Errorf("after the acknowledgement the logs end at %v", ends)
	}
	away := leader%3 + 1
	c.Stop(away)
	c.inSync(t, "t", 2)
	p.want("with two", Batch(nil, "refused"), kerr.NotEnoughReplicas, 0)
	if offset, err := p.send(1, Batch(nil, "1")); err != nil || offset != 1 {
		t.Errorf("acks=1 with two: offset %d, %v", offset, err)
	}
	c.Restart(away)
	c.inSync(t, "t", 3)
	p.want("with all again", Batch(nil, "2"), nil, 2)
}
