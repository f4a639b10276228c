package testcluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// copyFrom creates the mirror "m". fields are further JSON fields, each with a leading comma.
func (s *sharded) copyFrom(source *sharded, fields string) {
	s.t.Helper()
	_, err := s.etcd.Put(s.t.Context(), "/raftsman/test/mirrors/m", fmt.Sprintf(`{"from":[%q]%s}`, source.Brokers()[0], fields))
	mustSucceed(s.t, err)
}

// bounds lists the start, last stable offset and end of a topic's partitions.
func (s *sharded) bounds(topic string) (all []int64, err error) {
	for _, list := range []func(context.Context, ...string) (kadm.ListedOffsets, error){s.admin.ListStartOffsets, s.admin.ListCommittedOffsets, s.admin.ListEndOffsets} {
		offsets, err := list(s.t.Context(), topic)
		if err := errors.Join(err, offsets.Error()); err != nil {
			return nil, err
		}
		for p := range int32(len(offsets[topic])) {
			all = append(all, offsets[topic][p].Offset)
		}
	}
	return all, nil
}

func (s *sharded) awaitBoundsOf(source *sharded, topic string) {
	s.t.Helper()
	testwait.For(s.t, "the copy of "+topic, func() error {
		want, err := source.bounds(topic)
		got, err2 := s.bounds(topic)
		if err = errors.Join(err, err2); err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("%.200s, want %.200s", fmt.Sprint(got), fmt.Sprint(want))
		}
		return err
	})
}

// recordsUpTo describes the records of partition 0 up to the one with the value last.
func (s *sharded) recordsUpTo(topic, last string, level kgo.IsolationLevel) (all []string) {
	s.t.Helper()
	client := s.Client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}), kgo.FetchIsolationLevel(level))
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	for ctx.Err() == nil {
		for r := range client.PollFetches(ctx).RecordsAll() {
			if all = append(all, fmt.Sprintf("%d %d %s", r.Offset, r.Timestamp.UnixMilli(), r.Value)); string(r.Value) == last {
				return all
			}
		}
	}
	s.t.Fatalf("%s has %q and no %q", topic, all, last)
	return nil
}

// TestMirrorChain copies through a tiered cluster into a third, under restarts, a split and an etcd outage.
func TestMirrorChain(t *testing.T) {
	t.Parallel()
	a, b, c := startSharded(t, 3), startTiered(t, 3, ShortLease), startSharded(t, 1)
	b.createTiered("local", 1)
	a.create("plain", 6)
	a.create("txn", 1)
	mustSucceed(t, a.alterSettings("txn", "message.timestamp.type=LogAppendTime"))
	producer := a.Client(kgo.TransactionalID("t"), kgo.DefaultProduceTopic("txn"), kgo.TransactionTimeout(10*time.Minute))
	begin := func(value string) {
		mustSucceed(t, producer.BeginTransaction())
		mustSucceed(t, producer.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr())
	}
	b.copyFrom(a, `,"config":{"remote.storage.enable":"true","local.retention.bytes":"1","segment.bytes":"20000"}`)
	for i, fault := range []func(){
		func() {},
		func() { a.Stop(1) },
		func() { a.Restart(1) },
		func() {
			b.awaitEvicted("plain", 1)
			c.copyFrom(b.sharded, "")
			b.mustOperate("split", fmt.Sprintf(`{"kind":"transfer","topic":"plain","partition":0,"node":%d}`, b.assignment("plain", 0).Replicas[1].Node))
		},
		func() { b.Etcd.Stop(); b.Stop(2); b.Restart(2); b.Stop(3) },
		func() { b.Restart(3); b.Etcd.Restart(t); c.Stop(1); c.Restart(1) },
	} {
		begin(fmt.Sprint(i))
		a.write("plain", 10)
		fault()
		a.write("plain", 10)
		mustSucceed(t, producer.EndTransaction(t.Context(), i%2 == 1))
		b.awaitBoundsOf(a, "plain")
	}
	begin("open")
	for _, s := range []*sharded{b.sharded, c} {
		s.awaitBoundsOf(a, "txn")
		s.written["plain"] = a.written["plain"]
		s.read("plain")
		for last, level := range map[string]kgo.IsolationLevel{"5": kgo.ReadCommitted(), "open": kgo.ReadUncommitted()} {
			if got, want := s.recordsUpTo("txn", last, level), a.recordsUpTo("txn", last, level); !slices.Equal(got, want) {
				t.Errorf("the copy has %q, want %q", got, want)
			}
		}
	}

	_, err := a.admin.DeleteRecords(t.Context(), kadm.Offsets{"plain": {0: {Topic: "plain", At: 55}}})
	mustSucceed(t, err)
	c.awaitBoundsOf(a, "plain")

	// After a promotion, a mirrored producer's id and sequence belong to a new record.
	copied, err := ReadCommitted(t.Context(), c.client, 1, "plain", 1)
	mustSucceed(t, err)
	twin := Batch(func(b *kmsg.RecordBatch) {
		b.ProducerID, b.ProducerEpoch, b.FirstSequence = copied.Records[0].ProducerID, 0, 0
	}, "new")
	if _, err := c.produceBatch("plain", 1, twin); !errors.Is(err, kerr.PolicyViolation) {
		t.Errorf("a write before the promotion: %v", err)
	}
	c.copyFrom(b.sharded, `,"promote":{"force":true}`)
	var offset int64
	testwait.For(t, "the promotion", func() error {
		if offset, err = c.produceBatch("plain", 1, twin); err == nil {
			_, err = c.produceBatch("txn", 0, Batch(nil, "after"))
		}
		return err
	})
	if got := c.recordsUpTo("txn", "after", kgo.ReadCommitted()); offset != copied.HighWatermark || strings.Contains(fmt.Sprint(got), "open") {
		t.Errorf("the new record has offset %d, want %d; committed records: %q", offset, copied.HighWatermark, got)
	}
}

// produceBatch writes through node 1.
func (s *sharded) produceBatch(topic string, partition int32, batch []byte) (offset int64, err error) {
	topics, err := s.admin.ListTopics(s.t.Context(), topic)
	mustSucceed(s.t, err)
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.Topics = -1, []kmsg.ProduceRequestTopic{{Topic: topic, TopicID: topics[topic].ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}}}}
	resp, err := req.RequestWith(s.t.Context(), s.client.Broker(1))
	if err != nil {
		return 0, err
	}
	return resp.Topics[0].Partitions[0].BaseOffset, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// countedConn takes itself out of a count when it is closed.
type countedConn struct {
	net.Conn
	open   *atomic.Int64
	closed atomic.Bool
}

func (c *countedConn) Close() error {
	if !c.closed.Swap(true) {
		c.open.Add(-1)
	}
	return c.Conn.Close()
}

// TestMirrorOfManyPartitions is not parallel, because it counts the goroutines of the process.
func TestMirrorOfManyPartitions(t *testing.T) {
	if testing.Short() {
		t.Skip("it has 60,000 replicas")
	}
	var connections atomic.Int64
	tune := func(cfg *node.Config) {
		cfg.MaxReplicas, cfg.WAL.SizeLimit = 20_000, 64*walFileSize
		cfg.DialMirror = func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
			if err != nil {
				return nil, err
			}
			connections.Add(1)
			return &countedConn{Conn: conn, open: &connections}, nil
		}
	}
	source, target := startSharded(t, 3, tune), startSharded(t, 3, tune)
	for i := range 10 {
		source.create(fmt.Sprint("t", i), 1000)
		source.write(fmt.Sprint("t", i), 1)
	}
	before := runtime.NumGoroutine()
	target.copyFrom(source, "")
	for topic := range source.written {
		target.awaitBoundsOf(source, topic)
	}
	goroutines := runtime.NumGoroutine() - before
	if t.Logf("%d connections, %d more goroutines", connections.Load(), goroutines); connections.Load() > 50 || goroutines > 1500 {
		t.Error("want at most 50 and 1,500")
	}
}
