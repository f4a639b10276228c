package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	batchesPerRequest = 333
	requestsPerBroker = 4 // in flight
)

// largeRequests measures what a batch costs the servers when requests cost next to nothing.
func largeRequests(ctx context.Context, e *env) (figures, error) {
	k := e.client
	sending, cancel := context.WithCancel(ctx)
	l := &load{ledgers: e.ledgers, cancel: cancel}
	l.latency.Store(new(histogram))
	defer l.senders.Wait()
	defer cancel()
	for i := range len(k.addrs) * requestsPerBroker {
		cl, err := k.dial()
		if err != nil {
			return nil, err
		}
		defer cl.Close()
		r := &requester{
			load: l, kafka: k, cl: cl, number: i, broker: k.first + int32(i%len(k.addrs)),
			sequences: make([]int32, e.partitions), value: make([]byte, e.cfg.size),
		}
		if r.producer, r.epoch, err = cl.ProducerID(ctx); err != nil {
			return nil, fmt.Errorf("get a producer id: %w", err)
		}
		l.senders.Go(func() { r.run(sending) })
	}
	return e.finished(ctx, l)
}

// A requester is an idempotent producer with one request at a time, for the partitions that one
// broker leads. A batch that fails is sent again at its partition's next turn.
type requester struct {
	load      *load
	kafka     *kafkaClient
	cl        *kgo.Client
	number    int
	broker    int32
	producer  int64
	epoch     int16
	sequences []int32 // the next one, by partition
	led       []int32
	turn      int
	value     []byte
	batches   [batchesPerRequest][]byte
}

func (r *requester) run(ctx context.Context) {
	for ctx.Err() == nil {
		step := r.produce
		if len(r.led) == 0 {
			step = r.findPartitions
		}
		if err := step(ctx); err != nil && ctx.Err() == nil {
			r.load.failed.Add(1)
			r.load.firstErr.CompareAndSwap(nil, &err)
			r.led = nil
			_ = pass(ctx, resendAfter) // the loop ends with ctx
		}
	}
}

func (r *requester) findPartitions(ctx context.Context) error {
	partitions, err := r.kafka.metadata(ctx)
	for _, p := range partitions {
		if p.Leader == r.broker {
			r.led = append(r.led, p.Partition)
		}
	}
	if err == nil && len(r.led) == 0 {
		return pass(ctx, time.Second)
	}
	return err
}

func (r *requester) identity(partition int32) uint64 {
	return identity(r.number*maxPartitions+int(partition), uint64(r.sequences[partition]))
}

func (r *requester) produce(ctx context.Context) error {
	sent := time.Now()
	t := kmsg.ProduceRequestTopic{Topic: topic, Partitions: make([]kmsg.ProduceRequestTopicPartition, min(batchesPerRequest, len(r.led)))}
	for i := range t.Partitions {
		r.turn = (r.turn + 1) % len(r.led)
		partition := r.led[r.turn]
		fill(r.value, r.identity(partition), sent)
		r.batches[i] = r.appendBatch(r.batches[i][:0], r.sequences[partition], sent)
		t.Partitions[i].Partition, t.Partitions[i].Records = partition, r.batches[i]
	}
	req := &produceByName{kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{t}}}
	resp, err := r.cl.Broker(int(r.broker)).Request(ctx, req)
	if err != nil {
		return err
	}
	latency := time.Since(sent)
	for _, t := range resp.(*kmsg.ProduceResponse).Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				err = kerr.ErrorForCode(p.ErrorCode)
				continue
			}
			r.load.ledgers[p.Partition].ack(p.BaseOffset, r.identity(p.Partition))
			r.load.latency.Load().add(latency)
			r.load.acked.Add(1)
			r.sequences[p.Partition]++
		}
	}
	return err
}

// produceByName keeps to the versions that name a topic.
type produceByName struct{ kmsg.ProduceRequest }

func (*produceByName) MaxVersion() int16 { return 12 }

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// appendBatch appends a batch whose only record is r.value to the empty b.
func (r *requester) appendBatch(b []byte, sequence int32, at time.Time) []byte {
	b = (&kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, FirstTimestamp: at.UnixMilli(), MaxTimestamp: at.UnixMilli(),
		ProducerID: r.producer, ProducerEpoch: r.epoch, FirstSequence: sequence, NumRecords: 1,
	}).AppendTo(b)
	const otherFields = 5 // attributes, two deltas, a null key and the number of headers
	var size [binary.MaxVarintLen32]byte
	length := otherFields + binary.PutVarint(size[:], int64(len(r.value))) + len(r.value)
	b = (&kmsg.Record{Length: int32(length), Value: r.value}).AppendTo(b)
	const lengthAt, crcAt = 8, 17
	binary.BigEndian.PutUint32(b[lengthAt:], uint32(len(b)-lengthAt-4))
	binary.BigEndian.PutUint32(b[crcAt:], crc32.Checksum(b[crcAt+4:], castagnoli))
	return b
}
