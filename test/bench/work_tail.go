package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A tailer is a consumer at a partition's end.
type tailer struct {
	latency *atomic.Pointer[histogram] // of all tailers
	got     atomic.Uint64
	strange atomic.Uint64 // messages that were not the one after the last
	next    uint64        // only in its own consume
}

func (t *tailer) take(_ int64, value []byte) bool {
	id, sent, err := parse(value)
	if err != nil || t.got.Load() > 0 && id != t.next {
		t.strange.Add(1)
	}
	t.next = id + 1
	t.got.Add(1)
	t.latency.Load().add(time.Since(sent))
	return true
}

// tailing has a client for each of -consumers.
func tailing(ctx context.Context, e *env) (figures, error) {
	tailers := make([]tailer, e.cfg.consumers)
	return delivery(ctx, e, tailers, len(tailers), loading{clients: e.cfg.clients}, func(ctx context.Context, i int) error {
		return e.client.consume(ctx, i%e.partitions, kgo.NewOffset().AtEnd(), tailers[i].take)
	})
}

// fewConsumers deals the partitions out to ten clients.
func fewConsumers(ctx context.Context, e *env) (figures, error) {
	tailers, shares := make([]tailer, e.partitions), deal(e.partitions, 10)
	return delivery(ctx, e, tailers, len(shares), loading{clients: 4, linger: linger}, func(ctx context.Context, i int) error {
		from := make(map[int32]kgo.Offset)
		for _, partition := range shares[i] {
			from[int32(partition)] = kgo.NewOffset().AtEnd()
		}
		return e.client.consumeFrom(ctx, from, func(r *kgo.Record) bool { return tailers[r.Partition].take(r.Offset, r.Value) })
	})
}

// fanOut has ten clients, each of which reads all partitions.
func fanOut(ctx context.Context, e *env) (figures, error) {
	const readers = 10
	tailers := make([]tailer, readers*e.partitions)
	return delivery(ctx, e, tailers, readers, loading{clients: 4, linger: linger}, func(ctx context.Context, i int) error {
		return tailAll(ctx, e, tailers[i*e.partitions:])
	})
}

// tailAll reads all partitions with one client.
func tailAll(ctx context.Context, e *env, byPartition []tailer) error {
	from := make(map[int32]kgo.Offset)
	for partition := range int32(e.partitions) {
		from[partition] = kgo.NewOffset().AtEnd()
	}
	return e.client.consumeFrom(ctx, from, func(r *kgo.Record) bool { return byPartition[r.Partition].take(r.Offset, r.Value) })
}

// delivery sends at a steady rate, and looks at how old messages are when consumers get them.
func delivery(ctx context.Context, e *env, tailers []tailer, consumers int, how loading, consume func(context.Context, int) error) (figures, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	var latency atomic.Pointer[histogram]
	latency.Store(new(histogram))
	for i := range tailers {
		tailers[i].latency = &latency
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel(nil)
	for i := range consumers {
		wg.Go(func() {
			if err := consume(ctx, i); err != nil {
				cancel(err)
			}
		})
	}
	s, err := startSteady(ctx, e, how)
	if err != nil {
		return nil, err
	}
	defer s.close()
	if err := eventually(ctx, time.Minute+time.Duration(len(tailers))*100*time.Millisecond, func() error {
		if err := waiting(tailers); err != nil || how.ready == nil {
			return err
		}
		return how.ready()
	}); err != nil {
		return nil, err
	}
	if err := e.warmUp(ctx, s); err != nil {
		return nil, err
	}
	before, err := e.tally(ctx)
	if err != nil {
		return nil, err
	}
	h, acks := new(histogram), new(histogram)
	var sent uint64
	if err := e.measure(func() error {
		latency.Store(h)
		s.latency.Store(acks)
		sent = s.acked.Load()
		err := pass(ctx, e.cfg.round)
		sent = s.acked.Load() - sent
		return err
	}); err != nil {
		return nil, err
	}
	latency.Store(new(histogram))
	s.latency.Store(new(histogram))
	after, err := e.tally(ctx)
	if err := errors.Join(err, s.finish(ctx)); err != nil {
		return nil, err
	}
	for i := range tailers {
		if n := tailers[i].strange.Load(); n > 0 {
			return nil, fmt.Errorf("consumer %d got %d messages that did not follow the last", i, n)
		}
	}
	delivered := h.count()
	f := e.perMessage(max(1, delivered))
	f["sent"] = float64(sent) / e.used.Seconds
	f["p50_ms"], f["p99_ms"] = millis(h.quantile(0.5)), millis(h.quantile(0.99))
	f["ack_p99_ms"] = millis(acks.quantile(0.99))
	after.since(before, f)
	return f, nil
}

// waiting says which consumer has got nothing yet.
func waiting(tailers []tailer) error {
	for i := range tailers {
		if tailers[i].got.Load() == 0 {
			return fmt.Errorf("consumer %d has got nothing yet", i)
		}
	}
	return nil
}

// backlog is how many messages may be without an answer before a steady load waits.
const backlog = 1 << 14

// startSteady sends at a fixed rate, whatever is acknowledged.
func startSteady(ctx context.Context, e *env, how loading) (*load, error) {
	how.window = backlog
	l, ctx, err := makeLoad(ctx, e, how)
	if err != nil {
		return nil, err
	}
	l.senders.Go(func() { l.sendSteadily(ctx, cmp.Or(how.rate, e.cfg.rate)) })
	return l, nil
}

// sendSteadily sends on the lanes by turns, at most once a millisecond what is due by then. A
// message's age counts from when it was due, so that a sender that is held up hides nothing.
func (l *load) sendSteadily(ctx context.Context, rate int) {
	tick := max(time.Millisecond, time.Second/time.Duration(rate))
	seqs := make([]uint64, len(l.lanes))
	began, sent := time.Now(), 0
	for n := 1; ; n++ {
		due := began.Add(time.Duration(n) * tick)
		if pass(ctx, time.Until(due)) != nil {
			return
		}
		for ; float64(sent) < due.Sub(began).Seconds()*float64(rate); sent++ {
			ln := l.lanes[sent%len(l.lanes)]
			select {
			case <-ctx.Done():
				return
			case m := <-ln.free:
				if !m.again {
					m.id, seqs[ln.number] = identity(ln.number, seqs[ln.number]), seqs[ln.number]+1
				}
				m.sent = due
				l.fill(m.value, m.id, m.sent)
				ln.producer.send(m)
			}
		}
	}
}

// eventually waits for a condition.
func eventually(ctx context.Context, limit time.Duration, f func() error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		err := f()
		if err == nil {
			return nil
		}
		if late := pass(ctx, 20*time.Millisecond); late != nil {
			return errors.Join(late, err)
		}
	}
}
