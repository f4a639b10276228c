//go:build system

package system

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

var drillWait = testwait.Wait{Limit: drillTimeout, Costly: true}

// A drillApp is the clients of a drill. A producer writes to history, state and orders. Three groups read the orders:
// a KIP-848 group, a share group, and a classic group that copies each to debits and credits in a transaction.
type drillApp struct {
	drillRecords
	t       *testing.T
	clients []*drillClient // the producer is first
	sealing *atomic.Bool   // the running clients may fail
	enough  chan struct{}  // a message ends the producer between two steps
}

// A drillClient runs on one cluster after the other.
type drillClient struct {
	name string
	run  func(context.Context, *drillClient, []kgo.Opt) error // returns at its first error
	stop func()                                               // waits

	mu    sync.Mutex
	steps int           // successes since the restart
	last  time.Time     // of a success
	pause time.Duration // before the first success since the restart
	// The offsets in orders up to which the client has got records, and the cluster has confirmed its progress.
	received, confirmed [drillPartitions]int64
}

func newDrillApp(t *testing.T) *drillApp {
	a := &drillApp{t: t, enough: make(chan struct{}), drillRecords: drillRecords{acknowledged: map[drillKey]drillRecord{}}}
	a.clients = []*drillClient{{name: "producer", run: a.produce}, {name: "transactions", run: a.transact}, {name: "consumer", run: a.consume}, {name: "worker", run: a.work}}
	for _, c := range a.clients {
		c.stop = func() {}
		t.Cleanup(func() { c.stop() })
	}
	return a
}

// connect logs in as the application.
func (s drillSite) connect(opts ...kgo.Opt) *kgo.Client {
	s.t.Helper()
	p := profile.Profile{CA: s.adminProfile().CA, User: "app", Password: "password-of-app"}
	client, err := p.Kafka(dial.TCP(time.Minute), append(opts, kgo.SeedBrokers(s.Kafka...),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	if err != nil {
		s.t.Fatal(err)
	}
	return client
}

// restart moves each client to a cluster. None waits for another to stop.
func (a *drillApp) restart(s drillSite) {
	template, sealing := s.connect(), new(atomic.Bool)
	defer template.Close()
	a.sealing = sealing
	var all sync.WaitGroup
	for _, c := range a.clients {
		opts := append([]kgo.Opt{kgo.ClientID(c.name)}, template.Opts()...)
		all.Go(func() {
			c.stop()
			ctx, cancel := context.WithCancel(a.t.Context())
			var running sync.WaitGroup
			c.steps, c.stop = 0, func() { cancel(); running.Wait() }
			running.Go(func() {
				switch err := c.run(ctx, c, opts); {
				case err == nil || ctx.Err() != nil:
				case sealing.Load():
					a.t.Logf("%s ended on %s: %v", c.name, s.name, err)
				default:
					a.t.Errorf("%s failed on %s: %v", c.name, s.name, err)
				}
			})
		})
	}
	all.Wait()
}

// expectErrors lets the clients fail until their restart.
func (a *drillApp) expectErrors() { a.sealing.Store(true) }

func (a *drillApp) await(c *drillClient, what string, cond func() bool) {
	a.t.Helper()
	waitFor(a.t, c.name+" to "+what, 2*time.Minute, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return cond() || a.t.Failed()
	})
	if a.t.Failed() {
		a.t.FailNow()
	}
}

func (a *drillApp) awaitProgress() {
	a.t.Helper()
	for _, c := range a.clients {
		a.await(c, "make progress", func() bool { return c.steps >= 8 })
	}
}

// pauses lists the time from each client's last success on one cluster to its first on the other.
func (a *drillApp) pauses() string {
	var all []string
	for _, c := range a.clients {
		c.mu.Lock()
		all = append(all, fmt.Sprintf("%s %.1f s", c.name, c.pause.Seconds()))
		c.mu.Unlock()
	}
	return strings.Join(all, ", ")
}

// finish stops the producer, and each group once it has processed all orders.
func (a *drillApp) finish(s drillSite) {
	a.t.Helper()
	select {
	case a.enough <- struct{}{}:
	case <-time.After(time.Minute):
		a.t.Fatal("the producer does not complete its step")
	}
	a.clients[0].stop()
	ends := s.ends("orders")
	for _, c := range a.clients[1:] {
		a.await(c, fmt.Sprint("reach ", ends), func() bool { return c.confirmed == ends })
		c.stop()
	}
}

// succeeded counts a step, in which the cluster has confirmed that some orders are processed.
func (c *drillClient) succeeded(orders []*kgo.Record) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.steps++; c.steps == 1 {
		c.pause = time.Since(c.last)
	}
	c.last = time.Now()
	for _, r := range orders {
		c.confirmed[r.Partition] = r.Offset + 1
	}
}

// receive fails the test if a group skips an order, or repeats a confirmed one.
func (a *drillApp) receive(c *drillClient, fetches kgo.Fetches) ([]*kgo.Record, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range fetches.Records() {
		if p := r.Partition; r.Offset < c.confirmed[p] || r.Offset > c.received[p] {
			a.t.Errorf("%s got offset %d of orders/%d, want one from %d to %d", c.name, r.Offset, p, c.confirmed[p], c.received[p])
		}
		c.received[r.Partition] = max(c.received[r.Partition], r.Offset+1)
	}
	return fetches.Records(), fetches.Err()
}

// produce writes to each partition of three topics in every step.
func (a *drillApp) produce(ctx context.Context, c *drillClient, opts []kgo.Opt) error {
	client, err := kgo.NewClient(append(opts, kgo.WithHooks(&a.drillRecords))...)
	if err != nil {
		return err
	}
	defer closeWith(ctx, client.Close)()
	for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
		select {
		case <-a.enough:
			return nil
		default:
		}
		var records []*kgo.Record
		for _, topic := range []string{"history", "state", "orders"} {
			for range 10 * drillPartitions {
				records = append(records, a.next(topic, 100))
			}
		}
		if err := a.write(a.t, client, records); err != nil {
			return err
		}
		c.succeeded(nil)
	}
	return ctx.Err()
}

// closeWith closes a client as soon as ctx ends, because a cancelled write would go on retrying.
// The result closes it too, and waits.
func closeWith(ctx context.Context, closeClient func()) func() {
	once := sync.OnceFunc(closeClient)
	context.AfterFunc(ctx, once)
	return once
}

// transact aborts every fifth transaction.
func (a *drillApp) transact(ctx context.Context, c *drillClient, opts []kgo.Opt) error {
	session, err := kgo.NewGroupTransactSession(append(opts, kgo.TransactionalID("app-billing"), kgo.ConsumerGroup("app-billing"), kgo.ConsumeTopics("orders"))...)
	if err != nil {
		return err
	}
	defer closeWith(ctx, session.Close)()
	for n := 1; ; n++ {
		orders, err := a.receive(c, session.PollFetches(ctx))
		if err = errors.Join(err, session.Begin()); err != nil {
			return err
		}
		if err := session.ProduceSync(ctx, bookings(orders...)...).FirstErr(); err != nil {
			_, abortErr := session.End(ctx, kgo.TryAbort)
			return errors.Join(err, abortErr)
		}
		if committed, err := session.End(ctx, n%5 != 0); err != nil {
			return err
		} else if committed {
			c.succeeded(orders)
		}
	}
}

func bookings(orders ...*kgo.Record) (records []*kgo.Record) {
	for _, r := range orders {
		records = append(records, &kgo.Record{Topic: "debits", Partition: r.Partition, Key: r.Key},
			&kgo.Record{Topic: "credits", Partition: (r.Partition + 1) % drillPartitions, Key: r.Key})
	}
	return records
}

// abandonTransaction leaves a transaction open, for the switch to abort.
func (a *drillApp) abandonTransaction(s drillSite) {
	a.t.Helper()
	client := s.connect(kgo.TransactionalID("app-crashed"), kgo.TransactionTimeout(drillTimeout))
	defer client.Close()
	if err := errors.Join(client.BeginTransaction(), client.ProduceSync(a.t.Context(), bookings(kgo.KeyStringRecord("abandoned", ""))...).FirstErr()); err != nil {
		a.t.Fatal(err)
	}
}

func (a *drillApp) consume(ctx context.Context, c *drillClient, opts []kgo.Opt) error {
	return a.process(ctx, c, append(opts, kgo.ConsumerGroup("app-audit"), kgo.ServerSideBalancer(), kgo.DisableAutoCommit()),
		func(client *kgo.Client) error { return client.CommitUncommittedOffsets(ctx) })
}

func (a *drillApp) work(ctx context.Context, c *drillClient, opts []kgo.Opt) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	return a.process(ctx, c, append(opts, kgo.ShareGroup("app-workers"), kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
		if err := results.Error(); err != nil {
			fail(err)
		}
	})), func(client *kgo.Client) error {
		client.MarkAcks(kgo.AckAccept)
		_ = client.FlushAcks(ctx) // it fails only with ctx
		return context.Cause(ctx)
	})
}

// process polls the orders, and confirms each poll.
func (a *drillApp) process(ctx context.Context, c *drillClient, opts []kgo.Opt, confirm func(*kgo.Client) error) error {
	client, err := kgo.NewClient(append(opts, kgo.ConsumeTopics("orders"), kgo.FetchMaxWait(500*time.Millisecond))...)
	if err != nil {
		return err
	}
	defer client.Close()
	for pace.Sleep(ctx, 50*time.Millisecond) == nil {
		orders, err := a.receive(c, client.PollFetches(ctx))
		if err == nil {
			err = confirm(client)
		}
		if err != nil {
			return err
		}
		c.succeeded(orders)
	}
	return ctx.Err()
}
