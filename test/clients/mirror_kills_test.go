package clients

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const loadPartitions = 3

var (
	plainTopics         = []string{"plain", "append-time", "compacted"}
	transactionalTopics = []string{"transactional", "changelog"}
	compactedTopics     = []string{"compacted", "changelog"}
	loadTopics          = slices.Concat(plainTopics, transactionalTopics)
)

// loadRecords returns a batch for each partition, with overwritten keys, a key that stays, and tombstones.
func loadRecords(topics []string, round int) (records []*kgo.Record) {
	for _, topic := range topics {
		for p := range int32(loadPartitions) {
			for i := 5 * round; i < 5*round+5; i++ {
				r := &kgo.Record{
					Topic: topic, Partition: p, Key: fmt.Append(nil, i%20), Value: fmt.Appendf(nil, "%0100d", i),
					Headers: []kgo.RecordHeader{{Key: "round", Value: fmt.Append(nil, round)}},
				}
				if i%7 == 3 {
					r.Key = fmt.Append(nil, "once-", i)
				} else if i%11 == 5 {
					r.Value = nil
				}
				records = append(records, r)
			}
		}
	}
	return records
}

// startLoad writes to loadTopics, and returns once Kafka has compacted records away.
func (l link) startLoad() (stop func()) {
	l.from.newTopic("plain", loadPartitions)
	l.from.newTopic("append-time", loadPartitions, "message.timestamp.type=LogAppendTime", "compression.type=lz4")
	l.from.newTopic("transactional", loadPartitions)
	for _, topic := range compactedTopics {
		l.from.newTopic(topic, loadPartitions, "cleanup.policy=compact", "segment.ms=3000", "min.cleanable.dirty.ratio=0")
	}
	round := 0
	stopPlain := repeat(l.t, func() error {
		round++
		return l.from.cl.ProduceSync(l.t.Context(), loadRecords(plainTopics, round)...).FirstErr()
	})
	stopFirst, stopSecond := l.startTransactions("first"), l.startTransactions("second")
	for _, topic := range compactedTopics {
		eventually(l.t, "Kafka to compact "+topic, func() error {
			records := readStable(l.t, l.from.Kafka, topic, kgo.FetchIsolationLevel(kgo.ReadUncommitted()))
			if len(records) == 0 || slices.ContainsFunc(records, func(r *kgo.Record) bool { return r.Offset == 0 }) {
				return errors.New("offset 0 has not been removed")
			}
			return nil
		})
	}
	return func() { stopPlain(); stopFirst(); stopSecond() }
}

// startTransactions aborts every third transaction. After a failure, a new producer fences the old one.
func (l link) startTransactions(id string) (stop func()) {
	var cl *kgo.Client
	disconnect := func() {
		if cl != nil {
			cl.Close()
			cl = nil
		}
	}
	l.t.Cleanup(disconnect)
	ctx, round := l.t.Context(), 0
	return repeat(l.t, func() (err error) {
		if round++; cl == nil {
			cl, err = kgo.NewClient(append(ownOptions(l.from.Kafka), kgo.TransactionalID(id), kgo.TransactionTimeout(time.Minute),
				kgo.ProducerBatchCompression(kgo.ZstdCompression()))...)
		}
		if err == nil && (cl.BeginTransaction() != nil ||
			cl.ProduceSync(ctx, loadRecords(transactionalTopics, round)...).FirstErr() != nil ||
			cl.EndTransaction(ctx, round%3 != 0) != nil) {
			disconnect()
		}
		return err
	})
}

// awaitProgress waits until every partition has copied a record that is written after the call.
func (l link) awaitProgress() {
	l.t.Helper()
	before := l.from.ends(loadTopics...)
	eventually(l.t, "new records in the copy", func() error {
		now := l.to.ends(loadTopics...)
		for partition, end := range before {
			if now[partition] <= end {
				return fmt.Errorf("%s ends at %d, want more than %d", partition, now[partition], end)
			}
		}
		return nil
	})
}

// killInTurn kills each broker together with a node, and then all nodes at once.
func (l link) killInTurn() {
	l.awaitProgress()
	for i, broker := range l.from.Nodes {
		broker.Kill()
		l.to.Nodes[i].Kill()
		l.awaitProgress()
		l.t.Logf("copying continues without broker and node %d", i+1)
		broker.MustStart()
		l.to.Nodes[i].MustStart()
		l.from.awaitInSync()
		l.to.WaitReady(i + 1)
	}
	for _, node := range l.to.Nodes {
		node.Kill()
	}
	for _, node := range l.to.Nodes {
		node.MustStart()
	}
	l.awaitProgress()
}

// compareLoad compares loadTopics. Each cluster compacts by itself, so compacted topics are equal only
// once both have cleaned everything. Records with new keys make them roll their segments.
func (l link) compareLoad() {
	for _, topic := range loadTopics {
		if slices.Contains(compactedTopics, topic) {
			eventually(l.t, "both clusters to compact "+topic, func() error {
				for p := range int32(loadPartitions) {
					l.from.produce(topic, p, 1)
				}
				return l.compare(topic)
			})
		} else {
			check(l.t, l.compare(topic))
		}
		committed, stored := len(l.to.contents(topic, kgo.ReadCommitted())), len(l.to.contents(topic, kgo.ReadUncommitted()))
		l.t.Logf("%d committed and %d aborted records in %v", committed, stored-committed, l.to.ends(topic))
		if committed == 0 || topic == "transactional" && stored == committed {
			l.t.Errorf("%s lacks committed or aborted records", topic)
		}
	}
}
