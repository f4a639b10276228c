package testcluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// transacting is a topic with three partitions, and clients of one version of the protocol.
type transacting struct {
	*testing.T
	c     *Cluster
	opts  []kgo.Opt
	topic string
	adm   *kadm.Client
}

func (c *Cluster) transacting(t *testing.T, topic string, opts ...kgo.Opt) transacting {
	r := transacting{t, c, opts, topic, kadm.NewClient(c.Client(opts...))}
	c.create(t, r.adm, topic, 3)
	return r
}

func (r transacting) producer(opts ...kgo.Opt) *kgo.Client {
	return r.c.Client(slices.Concat(r.opts, opts, []kgo.Opt{kgo.TransactionalID(r.topic), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0)})...)
}

// begin writes a value to every partition.
func (r transacting) begin(p *kgo.Client, value string) {
	r.Helper()
	if err := p.BeginTransaction(); err != nil {
		r.Fatal(err)
	}
	var records []*kgo.Record
	for i := range int32(3) {
		records = append(records, &kgo.Record{Topic: r.topic, Partition: i, Key: []byte(value), Value: []byte(value)})
	}
	if err := p.ProduceSync(r.Context(), records...).FirstErr(); err != nil {
		r.Fatalf("%s: %v", value, err)
	}
}

func (r transacting) end(p *kgo.Client, how kgo.TransactionEndTry) {
	r.Helper()
	if err := p.EndTransaction(r.Context(), how); err != nil {
		r.Fatal(err)
	}
}

func (r transacting) run(p *kgo.Client, value string, how kgo.TransactionEndTry) {
	r.Helper()
	r.begin(p, value)
	r.end(p, how)
}

// want reads every partition up to the last of the values.
func (r transacting) want(level kgo.IsolationLevel, values ...string) {
	r.Helper()
	reader := r.c.Client(append(slices.Clone(r.opts), kgo.ConsumeTopics(r.topic), kgo.FetchIsolationLevel(level))...)
	defer reader.Close()
	ctx, cancel := context.WithTimeout(r.Context(), time.Minute)
	defer cancel()
	var got [3][]string
	for slices.ContainsFunc(got[:], func(read []string) bool { return !slices.Contains(read, values[len(values)-1]) }) && ctx.Err() == nil {
		reader.PollFetches(ctx).EachRecord(func(k *kgo.Record) { got[k.Partition] = append(got[k.Partition], string(k.Value)) })
	}
	if slices.ContainsFunc(got[:], func(read []string) bool { return !slices.Equal(read, values) }) {
		r.Fatalf("read %v, want %v in each partition", got, values)
	}
}

// unstable counts the offsets above the last stable ones, or is -1.
func (r transacting) unstable() (n int64) {
	stable, err1 := r.adm.ListCommittedOffsets(r.Context(), r.topic)
	ends, err2 := r.adm.ListEndOffsets(r.Context(), r.topic)
	if errors.Join(err1, err2, stable.Error(), ends.Error()) != nil {
		return -1
	}
	ends.Each(func(o kadm.ListedOffset) { n += o.Offset - stable[o.Topic][o.Partition].Offset })
	return n
}

// offset fetches the stable offset of the topic's group for partition 0.
func (r transacting) offset() (int64, error) {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.RequireStable = true
	req.Groups = []kmsg.OffsetFetchRequestGroup{{Group: r.topic, MemberEpoch: -1}}
	client := r.c.Client(append(slices.Clone(r.opts), kgo.MaxVersions(kversion.V3_4_0()))...)
	defer client.Close()
	req.Groups[0].Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: r.topic, Partitions: []int32{0}}}
	resp, err := req.RequestWith(r.Context(), client)
	if err != nil || resp.Groups[0].ErrorCode != 0 {
		r.Fatalf("%+v, %v", resp, err)
	}
	p := resp.Groups[0].Topics[0].Partitions[0]
	return p.Offset, kerr.ErrorForCode(p.ErrorCode)
}

// commitOffset adds an offset to a producer's open transaction.
func (r transacting) commitOffset(p *kgo.Client, offset int64) {
	r.Helper()
	id, epoch, _ := p.ProducerID(r.Context())
	client := r.c.Client(append(slices.Clone(r.opts), kgo.MaxVersions(kversion.V3_4_0()))...)
	defer client.Close()
	added, err := (&kmsg.AddOffsetsToTxnRequest{TransactionalID: r.topic, ProducerID: id, ProducerEpoch: epoch, Group: r.topic}).RequestWith(r.Context(), p)
	if err != nil || added.ErrorCode != 0 {
		r.Fatalf("%+v, %v", added, err)
	}
	resp, err := (&kmsg.TxnOffsetCommitRequest{TransactionalID: r.topic, ProducerID: id, ProducerEpoch: epoch, Group: r.topic, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: r.topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}},
	}).RequestWith(r.Context(), client)
	if err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		r.Fatalf("%+v, %v", resp, err)
	}
}

func (r transacting) awaitOffset(want int64) {
	r.Helper()
	testwait.For(r.T, fmt.Sprint("the stable offset ", want), func() error {
		got, err := r.offset()
		if err == nil && got != want {
			r.Fatalf("the stable offset is %d, want %d", got, want)
		}
		return err
	})
}

func TestTransactions(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, func(cfg *node.Config) { cfg.KafkaGatewayAddr = "127.0.0.1:0" })
	v1, gateway := kgo.MaxVersions(kversion.V3_4_0()), kgo.SeedBrokers(c.Member(1).Node.KafkaGatewayAddr())
	for name, opts := range map[string][]kgo.Opt{"v1": {v1}, "v2": nil, "v1-gateway": {v1, gateway}, "v2-gateway": {gateway}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := c.transacting(t, name, opts...)
			p := r.producer()
			r.run(p, "first", kgo.TryCommit)
			if _, epoch, _ := p.ProducerID(t.Context()); (epoch > 0) != (name[1] == '2') {
				t.Errorf("epoch %d after one transaction", epoch)
			}
			r.begin(p, "aborted")
			r.commitOffset(p, 5)
			r.end(p, kgo.TryAbort)
			r.awaitOffset(-1)

			r.begin(p, "second")
			r.commitOffset(p, 7)
			described, err := r.adm.DescribeTransactions(t.Context(), name)
			listed, err2 := r.adm.ListTransactions(t.Context(), nil, []string{"Ongoing"})
			if d := described[name]; errors.Join(err, err2, d.Err) != nil || d.State != "Ongoing" || len(d.Topics[name]) != 3 || listed[name].ProducerID != d.ProducerID {
				t.Errorf("%+v and %+v: %v, %v", d, listed, err, err2)
			}
			if _, err := r.offset(); !errors.Is(err, kerr.UnstableOffsetCommit) || r.unstable() != 3 {
				t.Errorf("while it is open: %v, with %d unstable records", err, r.unstable())
			}
			r.end(p, kgo.TryCommit)
			r.awaitOffset(7)

			r.begin(p, "fenced")
			r.run(r.producer(), "third", kgo.TryCommit)
			if err := p.EndTransaction(t.Context(), kgo.TryCommit); !errors.Is(err, kerr.ProducerFenced) {
				t.Errorf("the previous producer commits: %v", err)
			}

			r.begin(r.producer(kgo.TransactionTimeout(time.Second)), "timed out")
			testwait.True(t, "the timeout", func() bool { return r.unstable() == 0 })
			r.abortByHand()
			r.run(r.producer(), "last", kgo.TryCommit)
			r.want(kgo.ReadCommitted(), "first", "second", "third", "last")
			r.want(kgo.ReadUncommitted(), "first", "aborted", "second", "fenced", "third", "timed out", "by hand", "last")
		})
	}
}

// abortByHand aborts a transaction as kafka-transactions does.
func (r transacting) abortByHand() {
	r.begin(r.producer(), "by hand")
	partitions := kadm.TopicsSet{r.topic: {0: {}, 1: {}, 2: {}}}
	producers, err := r.adm.DescribeProducers(r.Context(), partitions)
	open := slices.DeleteFunc(producers.SortedProducers(), func(p kadm.DescribedProducer) bool { return p.CurrentTxnStartOffset < 0 })
	if err != nil || len(open) != 3 {
		r.Fatalf("%+v, %v", producers, err)
	}
	marker := kadm.TxnMarkers{ProducerID: open[0].ProducerID, ProducerEpoch: open[0].ProducerEpoch, Topics: partitions}
	for _, marker.Commit = range []bool{true, false} {
		written, err := r.adm.WriteTxnMarkers(r.Context(), marker)
		written.EachPartition(func(p kadm.TxnMarkersPartitionResponse) { err = errors.Join(err, p.Err) })
		if (err != nil) != marker.Commit || (r.unstable() > 0) != marker.Commit {
			r.Errorf("commit=%v: %v, with %d unstable records", marker.Commit, err, r.unstable())
		}
	}
}

// TestTransactionOutlivesItsNodes restarts every coordinator and leader inside of transactions,
// without etcd.
func TestTransactionOutlivesItsNodes(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, ShortLease)
	r := c.transacting(t, "t")
	p := r.producer(kgo.TransactionTimeout(10 * time.Minute))
	r.begin(p, "first")
	r.commitOffset(p, 1)
	r.end(p, kgo.TryCommit)
	c.Etcd.Cut()
	for i, how := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		r.begin(p, fmt.Sprint(how))
		r.commitOffset(p, int64(10+i))
		for id := int32(1); id <= 3; id++ {
			c.Stop(id)
			c.Restart(id)
		}
		if _, err := r.offset(); !errors.Is(err, kerr.UnstableOffsetCommit) {
			t.Errorf("the new coordinator answers %v", err)
		}
		r.end(p, how)
		r.awaitOffset([]int64{1, 11}[i])
	}
	r.run(r.producer(), "last", kgo.TryCommit)
	r.want(kgo.ReadCommitted(), "first", "true", "last")
	c.Etcd.Mend(t)
}

func TestTopicIsReplacedInATransaction(t *testing.T) {
	t.Parallel()
	c := Start(t, 1, nil)
	r := c.transacting(t, "t")
	p := r.producer()
	r.begin(p, "deleted")
	if _, err := r.adm.DeleteTopic(t.Context(), "t"); err != nil {
		t.Fatal(err)
	}
	c.create(t, r.adm, "t", 3)
	r.end(p, kgo.TryCommit)
	r.run(r.producer(), "new", kgo.TryCommit)
	testwait.True(t, "one record and its marker", func() bool {
		ends, err := r.adm.ListCommittedOffsets(t.Context(), "t")
		return err == nil && ends["t"][0].Offset == 2
	})
	r.want(kgo.ReadCommitted(), "new")
}
