package clients

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/test/clients/agent"
)

const orderPartitions = 3

// TestMirrorMove follows the manual to move consumer groups, a producer and a stateful exactly-once
// Streams application from Kafka. Each stops with input left to process.
func TestMirrorMove(t *testing.T) {
	l := link{t, "kafka", startKafka(t), startCluster(t)}
	manual := readPage(t, "operations/migration.md", "kafka-1:9092", l.from.Kafka[0])
	l.from.newTopic("orders", orderPartitions)
	l.from.newTopic("words", wordPartitions)
	l.from.newTopic("counts", wordPartitions)

	app, state := &wordCount{cluster: l.from}, filepath.Join(t.TempDir(), "kept-state")
	app.settings = []string{"transaction.timeout.ms=60000"} // for a busy machine
	app.startInstance(state)
	app.followCounts()
	app.write(2 * distinctWords)
	var orders orderWriter
	stopProducer := repeat(t, func() error { return orders.write(l.from) })
	groups := []*movingGroup{{client: "java-4"}, {client: "librdkafka"}, {client: "franz-go"}, {client: "franz-go", assignor: agent.ServerSide}}
	for _, g := range groups {
		g.start(l.from)
	}
	app.counts.await(app.written, app.instances...)

	manual.run(l.to, "raftsman mirror create kafka --from kafka-1:9092 --dry-run")
	manual.run(l.to, "raftsman mirror create kafka --from kafka-1:9092")
	l.awaitGroup("count", report.GroupFollowing)
	l.to.ends("orders")
	if err := new(orderWriter).write(l.to); !errors.Is(err, kerr.PolicyViolation) {
		t.Fatalf("a producer to a mirrored topic gets %v, want POLICY_VIOLATION", err)
	}

	for _, g := range groups {
		l.awaitGroup(g.name(), report.GroupFollowing)
		g.stop(t)
	}
	for _, g := range groups {
		l.awaitGroup(g.name(), report.GroupReady)
		g.start(l.to)
	}
	manual.run(l.to, "raftsman mirror status kafka")

	app.write(3 * distinctWords)
	app.awaitOpenTransaction()
	app.stopInstances()
	app.write(distinctWords)
	l.awaitGroup("count", report.GroupReady)
	t.Logf("Streams stopped at %d of %d words", app.counts.seen(), app.written)

	// The producer restarts during the promotion, and retries until that ends.
	var promotion sync.WaitGroup
	t.Cleanup(promotion.Wait)
	promotion.Go(func() {
		if _, err := manual.try(l.to, "raftsman mirror promote kafka"); err != nil {
			t.Error(err)
		}
	})
	l.await("the promotion to begin", func(m report.Mirror) bool {
		return len(m.Topics) > 0 && !slices.ContainsFunc(m.Topics, func(t report.Topic) bool { return t.State != "promoting" })
	})
	stopProducer()
	l.to.openClients()
	check(t, orders.write(l.to))
	promotion.Wait()
	for _, g := range groups {
		g.finish(t, orders.written)
	}

	app.cluster = l.to
	app.followCounts()
	for _, dir := range []string{state, filepath.Join(t.TempDir(), "empty-state")} {
		app.startInstance(dir)
		app.write(distinctWords)
		app.finish()
		app.stopInstances()
	}

	l.from.produce("orders", 0, 7)
	l.await("the late records", func(m report.Mirror) bool { return m.Late == 7 })
	manual.run(l.to, "raftsman mirror delete kafka --yes")
	check(t, orders.write(l.to))
	t.Logf("%d orders, %d words", orders.written, app.written)
}

// An orderWriter writes consecutive numbers to the topic "orders".
type orderWriter struct{ written int }

func (w *orderWriter) write(c *cluster) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), longWait)
	defer cancel()
	var records []*kgo.Record
	for p := range int32(orderPartitions) {
		records = append(records, &kgo.Record{Topic: "orders", Partition: p, Value: fmt.Append(nil, w.written)})
		w.written++
	}
	return c.cl.ProduceSync(ctx, records...).FirstErr()
}

// A movingGroup reads "orders" with one member at a time.
type movingGroup struct {
	client, assignor string
	member           *run
	processed        []agent.Record // by the members that have left
}

func (g *movingGroup) name() string { return g.client + g.assignor }

// start returns once a new member has processed a record.
func (g *movingGroup) start(c *cluster) {
	c.t.Helper()
	job := trial{cluster: c, topic: "orders", group: g.name(), assignor: g.assignor}.job("member")
	job.Session = 45_000 // a member that is evicted on a busy machine repeats records
	member, err := start(g.client, job, nil)
	check(c.t, err)
	c.t.Cleanup(member.kill)
	g.member = member
	g.await(c.t, len(g.processed)+1)
}

func (g *movingGroup) await(t testing.TB, total int) {
	t.Helper()
	waitFor(t, "group "+g.name(), longWait, func() error {
		check(t, g.member.ended())
		return equal("the number of records", min(len(g.processed)+len(g.member.seen()), total), total)
	})
}

func (g *movingGroup) stop(t testing.TB) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), longWait)
	defer cancel()
	_, err := g.member.leave(ctx)
	check(t, err)
	g.processed = append(g.processed, g.member.seen()...)
}

// finish checks that the group has processed each order once, in order, and at its original offset.
func (g *movingGroup) finish(t testing.TB, total int) {
	t.Helper()
	g.await(t, total)
	g.stop(t)
	var next [orderPartitions]int
	for _, r := range g.processed {
		offset := next[r.Partition]
		if r.Offset != int64(offset) || string(r.Value) != strconv.Itoa(offset*orderPartitions+int(r.Partition)) {
			t.Fatalf("group %s read order %s at offset %d of partition %d, want offset %d", g.name(), r.Value, r.Offset, r.Partition, offset)
		}
		next[r.Partition]++
	}
	check(t, equal("the number of records of "+g.name(), len(g.processed), total))
}
