//go:build system

package system

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/pace"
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
	write := func(n int) {
		var records []*kgo.Record
		for i := range n {
			records = append(records, &kgo.Record{Key: fmt.Append(nil, "customer-", max(i, n/3)), Value: fmt.Appendf(nil, `{"order":%d,"state":"paid"}`, i)})
		}
		if err := producer.ProduceSync(ctx, records...).FirstErr(); err != nil && ctx.Err() == nil {
			t.Error(err)
		}
	}
	// consume handles a number of records ten times a second, and commits every 5 s as clients do by default.
	consume := func(group, topic string, from kgo.Offset, each func() int) {
		client := c.Client(kgo.ConsumerGroup(group), kgo.ClientID(group), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(from), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		running.Go(func() {
			for pace.Sleep(ctx, 100*time.Millisecond) == nil {
				if n := each(); n > 0 {
					client.PollRecords(ctx, n)
				}
			}
		})
	}
	txn := c.Client(kgo.TransactionalID("ledger"))
	if err := errors.Join(txn.BeginTransaction(), txn.ProduceSync(ctx, &kgo.Record{Topic: "ledger"}).FirstErr(), txn.EndTransaction(ctx, kgo.TryCommit)); err != nil {
		t.Fatal(err)
	}
	write(200_000)
	running.Go(func() {
		for pace.Sleep(ctx, 100*time.Millisecond) == nil {
			write(50)
		}
	})
	began, start, end := time.Now(), kgo.NewOffset().AtStart(), kgo.NewOffset().AtEnd()
	consume("billing", "orders", end, func() int { return 1000 })
	consume("search-index", "orders", start, func() int { return 150 })
	consume("fraud-check", "orders", end, func() int { return 15 })
	consume("audit", "ledger", start, func() int { return 1 })
	polls := 0
	consume("shipping", "orders", start, func() int { polls++; return max(6-polls, 0) })

	b.size(1360, 900, "light")
	b.open(home + "/ui/groups")
	want := [][2]string{{"billing", "keeping up"}, {"audit", "keeping up"}, {"search-index", "catching up"}, {"fraud-check", "falling behind"}, {"shipping", "stalled"}}
	verdict := func(group string) string {
		return fmt.Sprintf(`document.querySelector("[data-key=%s] [data-title=Verdict]")?.textContent`, group)
	}
	for _, w := range want {
		b.until(w[0]+" to be "+w[1], fmt.Sprintf("%s === %q", verdict(w[0]), w[1]), 2*time.Minute)
		t.Logf("%s is %s within %v", w[0], w[1], time.Since(began).Round(time.Second))
	}
	for _, w := range want { // by now, a stall would have shown in each
		if got := eval[string](b, verdict(w[0])); got != w[1] {
			t.Errorf("%s has become %q", w[0], got)
		}
		if out, err := c.raftsman("group", "describe", w[0], "-o", "json"); err != nil || !strings.Contains(out, `"verdict": "`+w[1]) {
			t.Errorf("group describe %s: %v\n%s", w[0], err, out)
		}
	}
	b.looks("verdicts")

	const drawn = `[...document.querySelectorAll("path.line")].every((p) => p.getAttribute("d").split("L").length > 5)`
	b.open(home + "/ui/group?name=shipping")
	b.sees(".judgement", "which shipping-")
	b.until("the partitions and the member at fault", `document.querySelectorAll("table:has(tr.bad)").length === 2 && `+drawn, 20*time.Second)
	b.looks("stalled")
	b.open(home + "/ui/group?name=search-index")
	b.sees(".judgement", "It needs about")
	b.looks("catching-up")

	b.open(home + "/ui/topic?name=orders")
	b.sees("#writers", hostile)
	b.sees("#readers", "falling behind")
	b.sees("[data-fact=Retention]", "Keeps records for 7 days")
	b.sees("[data-fact=Skew]", "even would be 17%")
	b.until("the traffic's past", drawn, 20*time.Second)
	if text := eval[string](b, `document.querySelector("#settings").textContent`); strings.Contains(text, "9223372036854775807") || eval[bool](b, "Boolean(window.pwned)") {
		t.Errorf("a sentinel is shown, or a client's id has run: %s", text)
	}
	b.looks("busy-topic")
	b.press("3")
	b.until("the topic's rate", `document.querySelector("[data-key=orders] [data-title='Records/s']")?.dataset.value > 100`, 20*time.Second)
	b.looks("busy-topics")
	b.open(home + "/")
	b.until("the overview's past", `document.querySelector("path.line") && `+drawn, 20*time.Second)
	b.looks("busy-overview") // the README's picture

	if out, err := c.raftsman("topic", "alter", "orders", "--config", "retention.ms=70s", "--accept-loss"); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	b.open(home + "/ui/group?name=shipping")
	b.sees(".judgement", "Retention is about to delete unread records of orders")
	b.clean()
}
