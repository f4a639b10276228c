//go:build kubernetes

package kubernetes

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// recordInterval is the time between two records of a partition.
const recordInterval = 200 * time.Millisecond

// recommendedSettings are those of docs/clients.md.
var recommendedSettings = []kgo.Opt{
	kgo.DialTimeout(time.Second),
	kgo.ProduceRequestTimeout(2 * time.Second),
	kgo.RequestTimeoutOverhead(2 * time.Second),
	kgo.MetadataMinAge(250 * time.Millisecond),
}

// producer is an idempotent producer that writes the numbers 0, 1, 2, … to each partition of its own topic.
type producer struct {
	topic string

	mu      sync.Mutex
	sent    int             // records for each partition
	acked   [partitions]int // how many of them were acknowledged
	longest stall
	err     error // of the first record that failed
}

// stall is the time that a record waited for its acknowledgement.
type stall struct {
	topic  string
	began  time.Time
	length time.Duration
}

func (s stall) String() string {
	return fmt.Sprintf("(%s: %.2f s from %s)", s.topic, s.length.Seconds(), s.began.UTC().Format("15:04:05.0"))
}

// startProducer writes to a topic until the test ends.
func (r *release) startProducer(topic string, opts ...kgo.Opt) {
	p := &producer{topic: topic}
	client := r.client(append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MaxBufferedRecords(1<<20))...)
	var wg sync.WaitGroup
	r.t.Cleanup(wg.Wait)
	p.send(client)
	wg.Go(func() {
		defer client.Close()
		for tick := time.Tick(recordInterval); r.t.Context().Err() == nil; <-tick {
			p.send(client)
		}
	})
	r.checkRecords(p)
	p.takeStall() // the first records have waited for the connections
	r.producers = append(r.producers, p)
}

// send sends the next number to every partition.
func (p *producer) send(client *kgo.Client) {
	p.mu.Lock()
	number := p.sent
	p.sent++
	p.mu.Unlock()
	began := time.Now()
	for partition := range int32(partitions) {
		record := &kgo.Record{Topic: p.topic, Partition: partition, Value: []byte(strconv.Itoa(number))}
		client.Produce(context.Background(), record, func(_ *kgo.Record, err error) {
			p.mu.Lock()
			defer p.mu.Unlock()
			if err == nil {
				p.acked[partition]++
			} else if p.err == nil {
				p.err = fmt.Errorf("produce record %d to %s/%d: %w", number, p.topic, partition, err)
			}
			if waited := time.Since(began); waited > p.longest.length {
				p.longest = stall{p.topic, began, waited}
			}
		})
	}
}

// progress returns how many records were sent to each partition, and how many of them all partitions have acknowledged.
func (p *producer) progress() (sent, acked int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sent, slices.Min(p.acked[:]), p.err
}

// takeStall returns the longest stall since its last call.
func (p *producer) takeStall() (longest stall) {
	p.mu.Lock()
	defer p.mu.Unlock()
	longest, p.longest = p.longest, stall{}
	return longest
}

// checkRecords waits until all records sent so far are acknowledged. Each must then be read once and in order.
func (r *release) checkRecords(p *producer) {
	sent, _, _ := p.progress()
	r.await("acknowledgements from "+p.topic, func(context.Context) error {
		_, acked, err := p.progress()
		r.must(err)
		if acked < sent {
			return fmt.Errorf("a partition has acknowledged %d of %d records", acked, sent)
		}
		return nil
	})
	client := r.client(kgo.ConsumeTopics(p.topic))
	defer client.Close()
	ctx, cancel := context.WithTimeout(r.t.Context(), timeout)
	defer cancel()
	for read := make([]int, partitions); slices.Min(read) < sent; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			r.t.Fatalf("%s: read %v of %d records: %v", p.topic, read, sent, err)
		}
		for _, record := range fetches.Records() {
			if want := strconv.Itoa(read[record.Partition]); string(record.Value) != want {
				r.t.Fatalf("%s/%d has record %s at offset %d, want record %s", p.topic, record.Partition, record.Value, record.Offset, want)
			}
			read[record.Partition]++
		}
	}
}
