package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	recordsPerTransaction = 10
	// Kafka may answer CONCURRENT_TRANSACTIONS until the previous transaction's markers are written.
	// By default franz-go then waits up to 5 s for metadata, which would be all that is measured.
	retryPause = 10 * time.Millisecond
)

// transacting is a workload of producers that each commit one transaction after the other. Its
// rate is that of commits.
func transacting(producers int) func(context.Context, *env) (figures, error) {
	return func(ctx context.Context, e *env) (figures, error) {
		if e.system.inMemory || e.system.name == byLibrdkafka {
			return nil, fmt.Errorf("%s is not measured with transactions", e.system.name)
		}
		l := new(load)
		l.latency.Store(new(histogram))
		var stop atomic.Bool
		var wg sync.WaitGroup
		errs := make([]error, producers+1)
		for i := range producers {
			wg.Go(func() { errs[i] = e.client.transact(ctx, e, fmt.Sprint("bench-", i), l, &stop) })
		}
		f, err := e.steady(ctx, l)
		errs[producers] = err
		stop.Store(true)
		wg.Wait()
		e.committed = l.acked.Load() * recordsPerTransaction
		return f, errors.Join(errs...)
	}
}

func (k *kafkaClient) transact(ctx context.Context, e *env, id string, l *load, stop *atomic.Bool) error {
	cl, err := k.dial(kgo.TransactionalID(id), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(k.codec), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(retryPause), kgo.ConcurrentTransactionsBackoff(retryPause), kgo.RetryBackoffFn(func(int) time.Duration { return retryPause }))
	if err != nil {
		return err
	}
	defer cl.Close()
	for !stop.Load() {
		began, records := time.Now(), make([]*kgo.Record, recordsPerTransaction)
		for i := range records {
			records[i] = &kgo.Record{Topic: topic, Partition: int32(i % e.partitions), Value: noise[:e.cfg.size]}
		}
		if err := cl.BeginTransaction(); err != nil {
			return err
		}
		if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
		if err := cl.EndTransaction(ctx, kgo.TryCommit); err != nil {
			return err
		}
		l.latency.Load().add(time.Since(began))
		l.acked.Add(1)
	}
	return nil
}

// verifyCommitted counts the records that a read_committed consumer gets. It needs a -retain that
// keeps all of them.
func verifyCommitted(ctx context.Context, e *env) (verdict, error) {
	v := verdict{Acked: e.committed}
	cl, err := e.client.dial(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return v, err
	}
	defer cl.Close()
	for v.Read < v.Acked {
		poll, cancel := context.WithTimeout(ctx, readIdle)
		fetches := cl.PollFetches(poll)
		cancel()
		if err := fetches.Err(); err != nil {
			return v, fmt.Errorf("after %d of %d committed records: %w", v.Read, v.Acked, err)
		}
		v.Read += uint64(fetches.NumRecords())
	}
	return v, nil
}
