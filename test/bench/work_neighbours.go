package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// quietPause is how long a quiet partition rests between two messages.
const quietPause = 10 * time.Millisecond

// besideBusy measures quiet partitions while partition 0 is written at full speed.
func besideBusy(ctx context.Context, e *env) (figures, error) {
	l, err := startLoad(ctx, e, loading{lanes: 1, window: e.cfg.window, clients: 1})
	if err != nil {
		return nil, err
	}
	defer l.close()
	if err := e.warmUp(ctx, l); err != nil {
		return nil, err
	}
	f, err := quietDuring(ctx, e, func() error { return pass(ctx, e.cfg.round) })
	return f, errors.Join(err, l.finish(ctx))
}

// besideCreation measures quiet partitions while another topic of 1,000 partitions is created.
func besideCreation(ctx context.Context, e *env) (figures, error) {
	if err := pass(ctx, e.cfg.warm); err != nil {
		return nil, err
	}
	k := e.client
	return quietDuring(ctx, e, func() error {
		_, err := k.adm.CreateTopic(ctx, 1000, k.replicas, nil, "other")
		return errors.Join(err, pass(ctx, time.Second)) // followers open their replicas after the response
	})
}

// quietDuring writes single messages to the other partitions of partition 0's leader while disturb
// runs. Its figures are those of the partition with the highest p99.
func quietDuring(ctx context.Context, e *env, disturb func() error) (figures, error) {
	leaders, err := e.settled(ctx, time.Minute)
	if err != nil {
		return nil, err
	}
	disturbing, stop := context.WithCancel(ctx)
	latencies, errs := make([]histogram, e.partitions), make([]error, e.partitions)
	var wg sync.WaitGroup
	for p := 1; p < e.partitions; p++ {
		if leaders[p] == leaders[0] {
			wg.Go(func() { errs[p] = writeQuietly(ctx, disturbing, e, p, &latencies[p]) })
		}
	}
	errs[0] = e.measure(disturb)
	stop()
	wg.Wait()
	f := figures{}
	for p := range latencies {
		if h := &latencies[p]; h.count() > 0 && millis(h.quantile(0.99)) > f["p99_ms"] {
			f["p50_ms"], f["p99_ms"] = millis(h.quantile(0.5)), millis(h.quantile(0.99))
		}
	}
	if len(f) == 0 {
		errs = append(errs, fmt.Errorf("no other partition was written on the leader of partition 0: use more than %d, or a longer -round", e.partitions))
	}
	return f, errors.Join(errs...)
}

// writeQuietly sends one message at a time until until ends. The first opens the connection, and does not count.
func writeQuietly(ctx, until context.Context, e *env, partition int, latency *histogram) error {
	k := e.client
	cl, err := k.dial(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(k.codec), kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	defer cl.Close()
	value := make([]byte, e.cfg.size)
	for seq := uint64(0); pass(until, quietPause) == nil; seq++ {
		id, sent := identity(partition, seq), time.Now()
		fill(value, id, sent)
		r, err := cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: int32(partition), Value: value}).First()
		if err != nil {
			return err
		}
		if e.ledgers[partition].ack(r.Offset, id); seq > 0 {
			latency.add(time.Since(sent))
		}
	}
	return nil
}
