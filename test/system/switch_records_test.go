//go:build system

package system

import (
	"errors"
	"fmt"
	"hash/crc32"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// history is tiered, and state is compacted.
var drillTopics = []string{"history", "state", "orders", "debits", "credits"}

// stateShare is how many times more is written to history than to state.
const stateShare = 16

type drillKey struct{ topic, key string }

type drillRecord struct {
	partition int32
	offset    int64
	checksum  uint32
}

func summarize(r *kgo.Record) (drillKey, drillRecord) {
	return drillKey{r.Topic, string(r.Key)}, drillRecord{r.Partition, r.Offset, crc32.ChecksumIEEE(r.Value)}
}

// drillRecords is what a drill's producers have written. One of them runs at a time.
type drillRecords struct {
	made         uint64
	acknowledged map[drillKey]drillRecord // the latest of each key
	historyBytes atomic.Int64             // of the batches in history and state, after fill
}

// next makes a record for the next partition. Its key is unique, except that state gets each key twice.
func (d *drillRecords) next(topic string, size int) *kgo.Record {
	n, key := d.made, d.made
	if d.made++; topic == "state" {
		key -= n / drillPartitions % 2 * drillPartitions
	}
	return &kgo.Record{Topic: topic, Partition: int32(n % drillPartitions), Key: fmt.Append(nil, key), Value: value(n, size)}
}

func (d *drillRecords) write(t *testing.T, client *kgo.Client, records []*kgo.Record) error {
	ctx, cancel := contextOf(t, drillTimeout)
	defer cancel()
	results := client.ProduceSync(ctx, records...)
	for _, r := range results {
		if key, record := summarize(r.Record); r.Err == nil {
			d.acknowledged[key] = record
		} else if errors.Is(r.Err, kgo.ErrClientClosed) { // it may have replaced the key's value
			delete(d.acknowledged, key)
		}
	}
	return results.FirstErr()
}

// OnProduceBatchWritten implements kgo.HookProduceBatchWritten.
func (d *drillRecords) OnProduceBatchWritten(_ kgo.BrokerMetadata, topic string, _ int32, m kgo.ProduceBatchMetrics) {
	const batchHeader = 61
	if topic == "history" || topic == "state" {
		d.historyBytes.Add(int64(batchHeader + m.CompressedBytes))
	}
}

// fill writes size bytes to history, and their share to state.
func (d *drillRecords) fill(s drillSite, size int) {
	s.t.Helper()
	const recordSize = 8 << 10
	client := s.connect()
	defer client.Close()
	for range size / mebi {
		var records []*kgo.Record
		for range mebi / recordSize {
			records = append(records, d.next("history", recordSize))
		}
		for range mebi / recordSize / stateShare {
			records = append(records, d.next("state", recordSize))
		}
		if err := d.write(s.t, client, records); err != nil {
			s.t.Fatal(err)
		}
	}
}

// checkRecords requires each acknowledged record at its offset, and exactly one debit and one credit for each order.
func (d *drillRecords) checkRecords(s drillSite) {
	s.t.Helper()
	stored, counts := map[drillKey]drillRecord{}, map[string]int{}
	for _, topic := range drillTopics {
		s.readCommitted(topic, func(r *kgo.Record) {
			key, record := summarize(r)
			if first, twice := stored[key]; twice && topic != "state" {
				s.t.Fatalf("%s has %v twice: %+v and %+v", s.name, key, first, record)
			}
			stored[key] = record
			counts[topic]++
		})
	}
	for key, want := range d.acknowledged {
		if got := stored[key]; got != want {
			s.t.Fatalf("%s has %+v for %v, want %+v", s.name, got, key, want)
		}
	}
	for k := range stored {
		_, order := stored[drillKey{"orders", k.key}]
		_, debit := stored[drillKey{"debits", k.key}]
		if _, credit := stored[drillKey{"credits", k.key}]; debit != order || credit != order {
			s.t.Fatalf("%s has for key %s an order: %t, a debit: %t, a credit: %t", s.name, k.key, order, debit, credit)
		}
	}
	s.t.Logf("%s has all records: %v", s.name, counts)
}

func (s drillSite) ends(topic string) (ends [drillPartitions]int64) {
	s.t.Helper()
	client := s.connect()
	defer client.Close()
	s.until("the ends of "+topic, func() error {
		listed, err := kadm.NewClient(client).ListEndOffsets(s.t.Context(), topic)
		for p := range ends {
			ends[p] = listed[topic][int32(p)].Offset
		}
		return errors.Join(err, listed.Error())
	})
	return ends
}

// readCommitted reads up to the high watermarks, so an open transaction fails the test.
func (s drillSite) readCommitted(topic string, each func(*kgo.Record)) {
	s.t.Helper()
	ctx, cancel := contextOf(s.t, drillTimeout/2)
	defer cancel()
	client := s.connect(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	defer client.Close()
	var next [drillPartitions]int64
	for p, end := range s.ends(topic) {
		for next[p] < end {
			fetches := client.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				s.t.Fatalf("%s/%d on %s is read up to offset %d of %d: %v", topic, p, s.name, next[p], end, err)
			}
			fetches.EachRecord(func(r *kgo.Record) {
				if next[r.Partition] = r.Offset + 1; !r.Attrs.IsControl() {
					each(r)
				}
			})
		}
	}
}
