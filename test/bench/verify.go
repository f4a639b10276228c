package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// readers read back at once.
const readers = 8

// readIdle is how long reading back may stand still.
const readIdle = 30 * time.Second

// verify reads all partitions and compares them with what was acknowledged.
func verify(ctx context.Context, e *env) (total verdict, err error) {
	if e.committed > 0 {
		return verifyCommitted(ctx, e)
	}
	if e.partitions > manyPartitions {
		return verifyWhole(ctx, e)
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	parts := make(chan int)
	for range min(readers, e.partitions) {
		wg.Go(func() {
			for p := range parts {
				v, e := verifyPartition(ctx, e, p)
				mu.Lock()
				total.plus(v)
				if err == nil {
					err = e
				}
				mu.Unlock()
			}
		})
	}
	for p := range e.partitions {
		parts <- p
	}
	close(parts)
	wg.Wait()
	return total, err
}

// manyPartitions are read by one client rather than by one each.
const manyPartitions = 100

func verifyWhole(ctx context.Context, e *env) (total verdict, err error) {
	start, end, err := e.client.bounds(ctx, e.partitions)
	if err != nil {
		return total, err
	}
	all := make([]reading, e.partitions)
	left := 0
	for p := range all {
		all[p].of = e.ledgers[p]
		if start[p] < end[p] {
			left++
		}
	}
	if left > 0 {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		idle := time.AfterFunc(readIdle, func() { cancel(fmt.Errorf("nothing came for %v, and partitions are not read to their end", readIdle)) })
		defer idle.Stop()
		err = e.client.consumeAll(ctx, e.partitions, func(p int, offset int64, value []byte) bool {
			idle.Reset(readIdle)
			if offset >= end[p] {
				return true
			}
			all[p].add(offset, value)
			if offset+1 == end[p] {
				left--
			}
			return left > 0
		})
		if err == nil && left > 0 {
			err = fmt.Errorf("%d partitions: %w", left, context.Cause(ctx))
		}
		if err != nil {
			return total, err
		}
	}
	if start, _, err = e.client.bounds(ctx, e.partitions); err != nil {
		return total, err
	}
	for p := range all {
		total.plus(all[p].compare(start[p]))
	}
	return total, nil
}

func verifyPartition(ctx context.Context, e *env, p int) (verdict, error) {
	r := &reading{of: e.ledgers[p]}
	_, end, err := e.client.offsets(ctx, p)
	if err != nil {
		return verdict{}, err
	}
	if err := readTo(ctx, e.client, p, end, r.add); err != nil {
		return verdict{}, err
	}
	// Asked for afterwards: what retention removed meanwhile need not have been read.
	start, _, err := e.client.offsets(ctx, p)
	if err != nil {
		return verdict{}, err
	}
	return r.compare(start), nil
}

// readTo reads a partition from its start up to offset end.
func readTo(ctx context.Context, c *kafkaClient, p int, end int64, f func(offset int64, value []byte)) error {
	start, _, err := c.offsets(ctx, p)
	if err != nil || start >= end {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Int64
	idle := time.AfterFunc(readIdle, func() {
		cancel(fmt.Errorf("partition %d ends at %d, and for %v nothing came after %d", p, end, readIdle, next.Load()))
	})
	defer idle.Stop()
	err = c.consume(ctx, p, kgo.NewOffset().AtStart(), func(offset int64, value []byte) bool {
		if offset&0xfff == 0 {
			idle.Reset(readIdle)
		}
		f(offset, value)
		next.Store(offset + 1)
		return offset+1 < end
	})
	if err == nil && next.Load() < end {
		err = context.Cause(ctx)
	}
	return err
}
