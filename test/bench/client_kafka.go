package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const topic = "bench"

// codecs are the values of -compression.
var codecs = map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(),
	"snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}

// kafkaClient is franz-go: acks=all, idempotent as by default, without linger unless a workload has one.
// Its methods may be called concurrently.
type kafkaClient struct {
	addrs    []string
	topic    string
	tls      *tls.Config // nil for plaintext
	replicas int16
	first    int32 // id of the first broker
	maxBatch int32 // bytes; 0: as topics and producers have it by default
	codec    kgo.CompressionCodec
	tiered   bool // the store keeps what the nodes do not retain
	cl       *kgo.Client
	adm      *kadm.Client

	maxRetain     int64                             // limits the bytes that create retains; 0 is no limit
	otherProducer func(producing) (producer, error) // replaces franz-go's producer, if set
}

func newKafkaClient(addrs []string, first int32, secure *tls.Config) (k *kafkaClient, err error) {
	k = &kafkaClient{addrs: addrs, topic: topic, tls: secure, replicas: int16(min(len(addrs), 3)), first: first}
	if k.cl, err = k.dial(); err != nil {
		return nil, err
	}
	k.adm = kadm.NewClient(k.cl)
	return k, nil
}

// dial returns a client with connections of its own.
func (k *kafkaClient) dial(opts ...kgo.Opt) (*kgo.Client, error) {
	if k.tls != nil {
		opts = append(opts, kgo.DialTLSConfig(k.tls))
	}
	return kgo.NewClient(append(opts, kgo.SeedBrokers(k.addrs...))...)
}

// connect returns a client once all brokers know each other and, with certs, enforce the ACLs.
func connect(ctx context.Context, cfg *config, ps *processes, addrs []string, certs *certificates, acls int, limit time.Duration) (*kafkaClient, error) {
	var secure *tls.Config
	if certs != nil {
		secure = certs.load
	}
	k, err := newKafkaClient(addrs, 1, secure)
	if err != nil {
		return nil, err
	}
	k.codec = codecs[cfg.compression]
	if cfg.size > usualSize || cfg.unbatched {
		k.maxBatch = int32(cfg.size) + 1024 // with the heads of batch and record
	}
	err = ps.until(ctx, "all brokers", limit, func(ctx context.Context) error {
		m, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, k.cl) // kadm would repeat its first answer
		if err == nil && len(m.Brokers) != len(addrs) {
			err = fmt.Errorf("%d brokers", len(m.Brokers))
		}
		return err
	})
	if err == nil && certs != nil {
		err = certs.grant(ctx, ps, addrs, acls)
	}
	if err != nil {
		k.close()
		return nil, err
	}
	return k, nil
}

func (k *kafkaClient) close() { k.cl.Close() }

// createAtOnce is below the 10,000 metadata records that Kafka's controller allows one request.
const createAtOnce = 5000

// create creates the topic with a replica on every node. A node keeps about retain bytes of it.
func (k *kafkaClient) create(ctx context.Context, partitions int, retain int64) error {
	if k.maxRetain > 0 {
		retain = min(retain, k.maxRetain)
	}
	share := retain / int64(partitions)
	segment := min(256<<20, max(1<<20, share/4)) // whole segments are removed, and one is being written
	settings := map[string]*string{
		"retention.bytes": kadm.StringPtr(strconv.FormatInt(share, 10)),
		"segment.bytes":   kadm.StringPtr(strconv.FormatInt(segment, 10)),
	}
	if k.tiered {
		settings["remote.storage.enable"], settings["local.retention.bytes"] = new("true"), settings["retention.bytes"]
		delete(settings, "retention.bytes")
	}
	if k.maxBatch > 0 {
		settings["max.message.bytes"] = kadm.StringPtr(strconv.Itoa(int(k.maxBatch)))
	}
	if _, err := k.adm.CreateTopic(ctx, int32(min(partitions, createAtOnce)), k.replicas, settings, k.topic); err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("create topic %s: %w", k.topic, err)
	}
	for have := createAtOnce; have < partitions; have += createAtOnce {
		added, err := k.adm.UpdatePartitions(ctx, min(partitions, have+createAtOnce), k.topic)
		if err = errors.Join(err, added.Error()); err != nil && !errors.Is(err, kerr.InvalidPartitions) { // an earlier try has added them
			return fmt.Errorf("add partitions to %s: %w", k.topic, err)
		}
	}
	return nil
}

// metadata asks anew: kadm would answer with what it has heard within the last seconds.
func (k *kafkaClient) metadata(ctx context.Context) ([]kmsg.MetadataResponseTopicPartition, error) {
	req := kmsg.NewPtrMetadataRequest()
	t := kmsg.NewMetadataRequestTopic()
	t.Topic = kmsg.StringPtr(k.topic)
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(ctx, k.cl)
	if err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 {
		return nil, fmt.Errorf("%d topics in an answer about one", len(resp.Topics))
	}
	return resp.Topics[0].Partitions, kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

// leaders returns each partition's leader as an index into nodes(). It fails while a partition
// has no leader or a replica lags.
func (k *kafkaClient) leaders(ctx context.Context) ([]int, error) {
	partitions, err := k.metadata(ctx)
	if err != nil {
		return nil, err
	}
	leaders := make([]int, len(partitions))
	for _, p := range partitions {
		if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
			return nil, fmt.Errorf("partition %d: %w", p.Partition, err)
		}
		if p.Partition < 0 || int(p.Partition) >= len(leaders) {
			return nil, fmt.Errorf("partition %d of %d", p.Partition, len(leaders))
		}
		if p.Leader < k.first || len(p.ISR) < int(k.replicas) {
			return nil, fmt.Errorf("partition %d has leader %d, and in sync are only %v", p.Partition, p.Leader, p.ISR)
		}
		leaders[p.Partition] = int(p.Leader - k.first)
	}
	// A leader that is known may not be ready: one that answers this has committed in its term.
	ends, err := k.adm.ListEndOffsets(ctx, k.topic)
	if err != nil {
		return nil, err
	}
	return leaders, ends.Error()
}

// offsets returns a partition's first retained offset and the next one to be written.
func (k *kafkaClient) offsets(ctx context.Context, partition int) (start, end int64, err error) {
	first, last, err := k.listOffsets(ctx)
	if err != nil {
		return 0, 0, err
	}
	s, _ := first.Lookup(k.topic, int32(partition))
	e, _ := last.Lookup(k.topic, int32(partition))
	return s.Offset, e.Offset, errors.Join(s.Err, e.Err)
}

func (k *kafkaClient) listOffsets(ctx context.Context) (first, last kadm.ListedOffsets, err error) {
	if first, err = k.adm.ListStartOffsets(ctx, k.topic); err == nil {
		last, err = k.adm.ListEndOffsets(ctx, k.topic)
	}
	return first, last, err
}

// bounds is offsets for all partitions.
func (k *kafkaClient) bounds(ctx context.Context, partitions int) (start, end []int64, err error) {
	first, last, err := k.listOffsets(ctx)
	if err != nil {
		return nil, nil, err
	}
	for p := range int32(partitions) {
		s, _ := first.Lookup(k.topic, p)
		e, _ := last.Lookup(k.topic, p)
		if err := errors.Join(s.Err, e.Err); err != nil {
			return nil, nil, fmt.Errorf("partition %d: %w", p, err)
		}
		start, end = append(start, s.Offset), append(end, e.Offset)
	}
	return start, end, nil
}

type kafkaProducer struct {
	cl    *kgo.Client
	done  func(*message)
	keyed bool
}

// producer returns a producer with its own connections.
func (k *kafkaClient) producer(ctx context.Context, how producing) (producer, error) {
	if k.otherProducer != nil {
		return k.otherProducer(how)
	}
	opts := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(k.codec), kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.ProducerLinger(how.linger), kgo.MaxBufferedRecords(1 << 20), kgo.WithContext(ctx)}
	if how.codec != "" {
		opts = append(opts, kgo.ProducerBatchCompression(codecs[how.codec]))
	}
	if how.eager {
		opts = append(opts, kgo.MetadataMinAge(10*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 2 * time.Millisecond }))
	}
	if k.maxBatch > 0 {
		opts = append(opts, kgo.ProducerBatchMaxBytes(k.maxBatch))
	}
	cl, err := k.dial(opts...)
	if err != nil {
		return nil, err
	}
	return &kafkaProducer{cl, how.done, how.keyed}, nil
}

func (p *kafkaProducer) send(m *message) {
	record := &kgo.Record{Topic: topic, Partition: int32(m.partition), Value: m.value}
	if p.keyed {
		record.Key = m.value[:8]
	}
	// A record ends with its client, not before.
	p.cl.Produce(context.Background(), record, func(r *kgo.Record, err error) {
		m.offset, m.err = r.Offset, err
		p.done(m)
	})
}

func (p *kafkaProducer) close() { p.cl.Close() }

// consume calls f for each message of a partition until f returns false or ctx ends. It opens
// its own connections. f must not keep the value.
func (k *kafkaClient) consume(ctx context.Context, partition int, from kgo.Offset, f func(offset int64, value []byte) bool) error {
	return k.consumeFrom(ctx, map[int32]kgo.Offset{int32(partition): from}, func(r *kgo.Record) bool { return f(r.Offset, r.Value) })
}

// consumeAll is consume for all partitions, from their start.
func (k *kafkaClient) consumeAll(ctx context.Context, partitions int, f func(partition int, offset int64, value []byte) bool) error {
	from := make(map[int32]kgo.Offset, partitions)
	for p := range int32(partitions) {
		from[p] = kgo.NewOffset().AtStart()
	}
	return k.consumeFrom(ctx, from, func(r *kgo.Record) bool { return f(int(r.Partition), r.Offset, r.Value) })
}

func (k *kafkaClient) consumeFrom(ctx context.Context, from map[int32]kgo.Offset, f func(*kgo.Record) bool) error {
	cl, err := k.dial(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{k.topic: from}))
	if err != nil {
		return err
	}
	defer cl.Close()
	for {
		fetches := cl.PollFetches(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("read partitions: %w", err)
		}
		for it := fetches.RecordIter(); !it.Done(); {
			if !f(it.Next()) {
				return nil
			}
		}
	}
}
