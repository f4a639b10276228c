package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ordinary has one producer at a fixed rate, and one consumer of all partitions.
func ordinary(rate int) func(context.Context, *env) (figures, error) {
	return func(ctx context.Context, e *env) (figures, error) {
		tailers := make([]tailer, e.partitions)
		return delivery(ctx, e, tailers, 1, loading{clients: 1, linger: linger, rate: rate}, func(ctx context.Context, _ int) error {
			return tailAll(ctx, e, tailers)
		})
	}
}

// Each application sends applicationRate messages a second, and commits its offsets every commitInterval.
const applicationRate, commitInterval = 4, time.Second

// applications has a producer and a member of one consumer group for each partition.
func applications(ctx context.Context, e *env) (figures, error) {
	tailers := make([]tailer, e.partitions)
	group := &applicationGroup{env: e, name: fmt.Sprint("applications-", time.Now().UnixNano()), tailers: tailers}
	how := loading{clients: e.partitions, linger: linger, rate: applicationRate * e.partitions, ready: group.balanced}
	f, err := delivery(ctx, e, tailers, e.partitions, how, group.member)
	if err == nil {
		f["commit_p99_ms"] = millis(group.commits.Load().quantile(0.99))
	}
	return f, err
}

type applicationGroup struct {
	env     *env
	name    string
	commits atomic.Pointer[histogram] // their latency since the group is balanced; nil before
	owners  atomic.Int64              // members with a partition

	mu      sync.Mutex // a partition changes hands while the group forms
	tailers []tailer
}

// balanced returns an error until each member has a partition.
func (g *applicationGroup) balanced() error {
	if n := g.owners.Load(); n < int64(len(g.tailers)) {
		return fmt.Errorf("%d of %d members have a partition", n, len(g.tailers))
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for i := range g.tailers {
		g.tailers[i].strange.Store(0) // a rebalance may repeat messages
	}
	g.commits.Store(new(histogram))
	return nil
}

func (g *applicationGroup) member(ctx context.Context, _ int) error {
	var owns atomic.Bool
	note := func(assigned bool) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			if now := assigned && len(partitions[topic]) > 0; owns.Swap(now) == now {
				return
			} else if now {
				g.owners.Add(1)
			} else {
				g.owners.Add(-1)
			}
		}
	}
	cl, err := g.env.client.dial(kgo.ConsumerGroup(g.name), kgo.ConsumeTopics(topic), kgo.Balancers(kgo.RangeBalancer()), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.OnPartitionsAssigned(note(true)), kgo.OnPartitionsRevoked(note(false)), kgo.WithContext(ctx))
	if err != nil {
		return err
	}
	defer cl.Close()
	for committed := time.Now(); ; {
		fetches := cl.PollFetches(ctx)
		g.mu.Lock()
		fetches.EachRecord(func(r *kgo.Record) { g.tailers[r.Partition].take(r.Offset, r.Value) })
		g.mu.Unlock()
		h, err := g.commits.Load(), fetches.Err()
		if err == nil && time.Since(committed) >= commitInterval {
			committed = time.Now()
			if err = cl.CommitUncommittedOffsets(ctx); h != nil {
				h.add(time.Since(committed))
			}
		}
		if ctx.Err() != nil {
			return nil
		} else if err != nil && h != nil {
			return fmt.Errorf("a member of the balanced group: %w", err)
		}
	}
}
