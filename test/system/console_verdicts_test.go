//go:build system

package system

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// TestConsoleVerdicts has real consumers keep up, catch up, fall behind and stall.
func TestConsoleVerdicts(t *testing.T) {
	c := startCluster(t, 3, steadyLease)
	b, home := startBrowser(t), "http://"+c.HTTP[0]
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	c.create("orders", 6)
	c.create("ledger", 1)

	producer := c.Client(kgo.ClientID("checkout "+hostile), kgo.DefaultProduceTopic("orders"))
	write := func(n int, at time.Time) {
		var records []*kgo.Record
		for i := range n {
			records = append(records, &kgo.Record{Key: fmt.Append(nil, "customer-", max(i, n/3)), Value: fmt.Appendf(nil, `{"order":%d,"state":"paid"}`, i), Timestamp: at})
		}
		if err := producer.ProduceSync(ctx, records...).FirstErr(); err != nil && ctx.Err() == nil {
			t.Error(err)
		}
	}
	// The producer's rounds are the consumers' clock, so a slow machine changes no ratio of their rates.
	const perRound = 50
	var rounds atomic.Int64
	// consume handles as many records as are allowed by now, and commits every 5 s as clients do by default.
	consume := func(group, topic string, from kgo.Offset, allowed func(rounds int) int) {
		client := c.Client(kgo.ConsumerGroup(group), kgo.ClientID(group), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(from), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		running.Go(func() {
			handled, first := 0, int64(0)
			for pace.Sleep(ctx, 20*time.Millisecond) == nil {
				if handled == 0 { // joining may take long
					first = rounds.Load() - 1
				}
				if n := allowed(int(rounds.Load()-first)) - handled; n > 0 {
					handled += client.PollRecords(ctx, n).NumRecords()
				}
			}
		})
	}
	txn := c.Client(kgo.TransactionalID("ledger"))
	if err := errors.Join(txn.BeginTransaction(), txn.ProduceSync(ctx, &kgo.Record{Topic: "ledger"}).FirstErr(), txn.EndTransaction(ctx, kgo.TryCommit)); err != nil {
		t.Fatal(err)
	}
	write(400_000, time.Now().Add(-10*time.Hour)) // this backlog outlasts the test
	running.Go(func() {
		for pace.Sleep(ctx, 100*time.Millisecond) == nil {
			write(perRound, time.Now())
			rounds.Add(1)
		}
	})
	began, start, end := time.Now(), kgo.NewOffset().AtStart(), kgo.NewOffset().AtEnd()
	consume("billing", "orders", end, func(int) int { return math.MaxInt32 })
	consume("search-index", "orders", start, func(rounds int) int { return rounds * 2 * perRound })
	consume("fraud-check", "orders", end, func(rounds int) int { return rounds * perRound / 5 })
	consume("audit", "ledger", start, func(int) int { return math.MaxInt32 })
	consume("shipping", "orders", start, func(rounds int) int { return min(rounds, 15) })

	b.size(1360, 900, "light")
	b.open(home + "/ui/groups")
	want := [][2]string{{"billing", "keeping up"}, {"audit", "keeping up"}, {"search-index", "catching up"}, {"fraud-check", "falling behind"}, {"shipping", "stalled"}}
	verdict := func(group string) string {
		return fmt.Sprintf(`document.querySelector("[data-key=%s] [data-title=Verdict]")?.textContent`, group)
	}
	for _, w := range want {
		b.until(w[0]+" to be "+w[1], fmt.Sprintf("%s === %q", verdict(w[0]), w[1]), 5*time.Minute)
		t.Logf("%s is %s within %v", w[0], w[1], time.Since(began).Round(time.Second))
	}
	for _, w := range want { // by now, a stall would have shown in each
		if got := eval[string](b, verdict(w[0])); got == "stalled" && got != w[1] {
			t.Errorf("%s has stalled", w[0])
		}
		// A late commit or a slow leader makes a verdict unknown for a moment.
		testwait.Wait{Limit: 2 * time.Minute, Costly: true}.For(t, "group describe "+w[0], func() error {
			if out, err := c.raftsman("group", "describe", w[0], "-o", "json"); err != nil || !strings.Contains(out, `"verdict": "`+w[1]) {
				return errors.Join(err, errors.New(out))
			}
			return nil
		})
	}
	b.looks("verdicts")

	const drawn = `[...document.querySelectorAll("path.line")].every((p) => p.getAttribute("d").split("L").length > 5)`
	b.open(home + "/ui/group?name=shipping")
	b.sees(".judgement", "which shipping-")
	b.until("the partitions and the member at fault", `document.querySelectorAll("table:has(tr.bad)").length === 2 && `+drawn, 2*time.Minute)
	b.looks("stalled")
	b.open(home + "/ui/group?name=search-index")
	b.sees(".judgement", "It needs about")
	b.looks("catching-up")

	b.open(home + "/ui/topic?name=orders")
	b.sees("#writers", hostile)
	b.sees("#readers", "falling behind")
	b.sees("[data-fact=Retention]", "Keeps records for 7 days")
	b.sees("[data-fact=Skew]", "even would be 17%")
	b.until("the traffic's past", drawn, 2*time.Minute)
	if text := eval[string](b, `document.querySelector("#settings").textContent`); strings.Contains(text, "9223372036854775807") || eval[bool](b, "Boolean(window.pwned)") {
		t.Errorf("a sentinel is shown, or a client's id has run: %s", text)
	}
	b.looks("busy-topic")
	b.press("3")
	b.until("the topic's rate", `document.querySelector("[data-key=orders] [data-title='Records/s']")?.dataset.value > 0`, 2*time.Minute)
	b.looks("busy-topics")
	b.open(home + "/")
	b.until("the overview's past", `document.querySelector("path.line") && `+drawn, 2*time.Minute)
	b.looks("busy-overview") // the README's picture

	if out, err := c.raftsman("topic", "alter", "orders", "--config", "retention.ms=12h", "--accept-loss"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	b.open(home + "/ui/group?name=shipping")
	b.sees(".judgement", "Retention is about to delete unread records of orders")
	b.clean("503") // a coordinator that is still starting, or slow
}
