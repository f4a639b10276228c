package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"
)

func readWarm(ctx context.Context, e *env) (figures, error) {
	return readPasses(ctx, e, func() error { return nil })
}

func readCold(ctx context.Context, e *env) (figures, error) {
	return readPasses(ctx, e, dropPageCache)
}

// readFirst finds in the page cache only what the writes left there. A JVM first warms up on another backlog.
func readFirst(ctx context.Context, e *env) (figures, error) {
	b, err := writeBacklog(ctx, e, e.cfg.readBytes)
	if err != nil {
		return nil, err
	}
	if e.cold() {
		if err := errors.Join(b.warmUp(ctx), e.empty(ctx), e.create(ctx)); err != nil {
			return nil, err
		}
		for p := range e.ledgers {
			e.ledgers[p] = &ledger{}
		}
		return readFirst(ctx, e)
	}
	err = e.measure(func() error { return b.read(ctx) })
	return e.perMessage(max(b.consumed.Load(), 1)), err
}

// readPasses writes a backlog and reads it repeatedly for a round. The figure "rate.first" is that of
// the pass right after writing, which finds in the page cache only what the writes left there.
func readPasses(ctx context.Context, e *env, beforePass func() error) (figures, error) {
	b, err := writeBacklog(ctx, e, e.cfg.readBytes)
	if err != nil {
		return nil, err
	}
	started := time.Now()
	if err := b.read(ctx); err != nil {
		return nil, err
	}
	first := float64(b.consumed.Load()) / time.Since(started).Seconds()
	if err := b.warmUp(ctx); err != nil {
		return nil, err
	}
	passes := 0
	for b.consumed.Store(0); e.used.Seconds < e.cfg.round.Seconds(); passes++ {
		if err := beforePass(); err != nil {
			return nil, err
		}
		if err := e.measure(func() error { return b.read(ctx) }); err != nil {
			return nil, err
		}
	}
	f := e.perMessage(b.consumed.Load())
	f["passes"], f["rate.first"] = float64(passes), first
	return f, nil
}

// besideRead measures producers at -rate, alone and while a backlog is read at full speed.
func besideRead(ctx context.Context, e *env) (figures, error) {
	b, err := writeBacklog(ctx, e, e.cfg.readBytes)
	if err != nil {
		return nil, err
	}
	l, err := startSteady(ctx, e, loading{clients: 4, linger: linger})
	if err != nil {
		return nil, err
	}
	var reading time.Duration
	f, err := besideLoad(ctx, e, l, func(ctx context.Context) error {
		defer func(started time.Time) { reading = time.Since(started) }(time.Now())
		return b.readRepeatedly(ctx)
	})
	if err != nil {
		return nil, err
	}
	f["consumed"] = float64(b.consumed.Load()) / reading.Seconds()
	return f, nil
}

// A storedBacklog is the same number of records at the start of every partition.
type storedBacklog struct {
	env      *env
	each     uint64        // records of one partition
	consumed atomic.Uint64 // records read, over all passes
}

// backlogID identifies a record of a backlog. It differs from the identities of every load.
func backlogID(partition int32, seq uint64) uint64 { return identity(1<<20+int(partition), seq) }

// flushBytes is about how much writeBacklog buffers.
const flushBytes = 32 << 20

// writeBacklog writes so many bytes in batches of -read-batch records. It sends only full batches,
// so that all systems store the same ones, however fast they write.
func writeBacklog(ctx context.Context, e *env, bytes int64) (*storedBacklog, error) {
	size, batch := e.cfg.size, max(1, min(e.cfg.readBatch, usualSize/(e.cfg.size+recordOverhead)))
	b := &storedBacklog{env: e, each: max(1, uint64(bytes)/uint64(size*e.partitions))}
	cl, err := e.client.dial(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(e.client.codec), kgo.ManualFlushing(),
		kgo.MaxBufferedRecords(1<<30), kgo.ProducerBatchMaxBytes(int32(batch*(size+recordOverhead)+batchOverhead)))
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(ctx, backlogTimeout)
	defer cancel()
	var failed atomic.Pointer[error]
	step := uint64(batch * max(1, flushBytes/(batch*size*e.partitions)))
	for from := uint64(0); from < b.each; from += step {
		now := time.Now()
		for p := range int32(e.partitions) {
			for seq := from; seq < min(from+step, b.each); seq++ {
				id, value := backlogID(p, seq), make([]byte, size)
				fill(value, id, now)
				cl.Produce(ctx, &kgo.Record{Topic: e.client.topic, Partition: p, Value: value, Timestamp: now}, func(r *kgo.Record, err error) {
					if err != nil {
						failed.Store(new(err))
						return
					}
					e.ledgers[p].ack(r.Offset, id)
				})
			}
		}
		if err := cl.Flush(ctx); err != nil {
			failed.Store(&err)
		}
		if err := failed.Load(); err != nil {
			return nil, fmt.Errorf("write the backlog: %w", *err)
		}
	}
	unix.Sync() // write-back must not slow the reads down
	return b, nil
}

const (
	recordOverhead = 12  // bytes of a record beside its value, at most
	batchOverhead  = 512 // room for a batch header, and the smallest limit that franz-go accepts
	backlogTimeout = 10 * time.Minute
)

// warmUp reads the backlog for as long as the system has to warm up.
func (b *storedBacklog) warmUp(ctx context.Context) error {
	reading, stop := context.WithCancel(ctx)
	ended := make(chan error)
	go func() { ended <- b.readRepeatedly(reading) }()
	err := b.env.warmUpBy(ctx, &b.consumed)
	stop()
	return errors.Join(err, <-ended)
}

// readRepeatedly reads the backlog until ctx ends.
func (b *storedBacklog) readRepeatedly(ctx context.Context) error {
	for ctx.Err() == nil {
		if err := b.read(ctx); err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

// read reads the backlog once, with -readers new clients that share the partitions.
func (b *storedBacklog) read(ctx context.Context) error { return b.readWith(ctx, b.env.cfg.readers) }

func (b *storedBacklog) readWith(ctx context.Context, readers int) error {
	ctx, cancel := context.WithTimeout(ctx, backlogTimeout)
	defer cancel()
	shares := deal(b.env.partitions, readers)
	errs := make([]error, len(shares))
	var wg sync.WaitGroup
	for i, share := range shares {
		wg.Go(func() { errs[i] = b.readShare(ctx, share) })
	}
	wg.Wait()
	return errors.Join(append(errs, ctx.Err())...)
}

// readShare checks that all records of some partitions arrive in order. verify checks their bytes.
func (b *storedBacklog) readShare(ctx context.Context, partitions []int) error {
	from := make(map[int32]kgo.Offset)
	for _, p := range partitions {
		from[int32(p)] = kgo.NewOffset().AtStart()
	}
	next, left := make([]uint64, b.env.partitions), len(partitions)
	var uncounted uint64
	var wrong error
	err := b.env.client.consumeFrom(ctx, from, func(r *kgo.Record) bool {
		seq := next[r.Partition]
		if seq == b.each {
			return true // a producer wrote it after the backlog
		}
		if id, _, err := parse(r.Value); err != nil || id != backlogID(r.Partition, seq) {
			wrong = fmt.Errorf("partition %d: read record %x instead of %x", r.Partition, id, backlogID(r.Partition, seq))
			return false
		}
		if next[r.Partition]++; seq+1 == b.each {
			left--
		}
		if uncounted++; uncounted == 1024 || left == 0 { // the readers seldom contend for the counter
			b.consumed.Add(uncounted)
			uncounted = 0
		}
		return left > 0
	})
	return errors.Join(err, wrong)
}

// dropPageCache has the kernel forget the contents of all files.
func dropPageCache() error {
	unix.Sync() // what is not written yet can't be dropped
	if err := os.WriteFile("/proc/sys/vm/drop_caches", []byte("1"), 0o644); err != nil {
		return fmt.Errorf("drop the page cache: %w", err)
	}
	return nil
}
