//go:build system

package system

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/page"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// TestConsoleAttention finds what needs attention from the first page.
func TestConsoleAttention(t *testing.T) {
	c := startCluster(t, 3, 5*time.Second)
	b := startBrowser(t)
	b.open("http://" + c.HTTP[0] + "/")
	b.sees("#attention", "No group or queue needs attention")

	c.create("orders", 2)
	producer := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for i := range 10 {
		record := &kgo.Record{Topic: "orders", Partition: int32(i % 2), Value: fmt.Append(nil, "order ", i)}
		expect.NoError(t, producer.ProduceSync(t.Context(), record).FirstErr())
	}
	admin := kadm.NewClient(producer)
	expect.NoError(t, commitAt(t, admin, "shipping", "orders", 2, 3))
	expect.NoError(t, commitAt(t, admin, "billing", "orders", 5, 5))
	for range 2 { // they never poll
		c.Client(kgo.ConsumerGroup("shipping"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	}
	c.mustRun("topic", "create", "dlq.orders", "--config", "errors.deadletterqueue.group.enable=true")
	c.finishJobs("drops", kgo.AckReject, "")
	c.finishJobs("letters", kgo.AckReject, "dlq.orders")
	c.finishJobs("healthy", kgo.AckAccept, "dlq.orders")
	showsProtection(c, b)

	b.press("1")
	b.until("the stall", `document.querySelector("#attention [data-key='group shipping'] .verdict")?.textContent === "stalled"`, 2*time.Minute)
	b.sees("#attention [data-key='group drops']", "dropped jobs")
	b.sees("#attention [data-key='group letters']", "new dead letters")
	b.until("only those three, the worst first", `String([...document.querySelectorAll("#attention tbody a")].map((a) => a.textContent)) === "shipping,drops,letters"`, time.Minute)
	b.looks("attention")

	b.click("#attention tbody a")
	const stuck = `String([...document.querySelectorAll("tr.bad [data-title='Stuck at'] a")].map((a) => a.textContent).sort()) ===
		"orders/0 at 2,orders/0 at 2,orders/1 at 3,orders/1 at 3" && document.querySelectorAll("tr.bad").length === 4`
	b.until("both members and both partitions to be marked", stuck, time.Minute)
	b.looks("stuck")
	b.click("[data-key='orders/1'] [data-title='Stuck at'] a")
	b.sees(".records", "order 7")
	b.clean("503") // a coordinator that is still starting

	// The first verdict of a new coordinator is the stall, although it has not seen the records wait.
	old := int(admin.FindGroupCoordinators(t.Context(), "shipping")["shipping"].NodeID)
	c.Node(old).MustKill()
	b.open("http://" + c.HTTP[old%3] + "/ui/groups")
	const row = `document.querySelector("[data-state=whole] [data-key=shipping]")`
	b.until("the stall again", fmt.Sprintf(`%s?.querySelector("[data-title=Coordinator]").dataset.value !== "%d" && %[1]s?.querySelector(".verdict.bad")`, row, old), 2*time.Minute)
	b.click("[data-key=shipping] a")
	b.until("the wait from before the failover", `document.querySelector("tr.bad [data-title='Stuck at']")?.dataset.value > 45`, time.Minute)

	c.mustRun("topic", "alter", "orders", "--config", "retention.ms=50s", "--accept-loss")
	b.press("1")
	b.until("the warning", `document.querySelector("#attention")?.textContent.includes("records at risk")`, 2*time.Minute)
	opensWithFirstMessage(b, "http://"+c.HTTP[old%3])
}

// opensWithFirstMessage gives a page only one message, which was made before the page was loaded. That is usual in a
// large cluster, whose messages are seconds apart.
func opensWithFirstMessage(b *browser, home string) {
	devtools(b, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: `
		window.EventSource = class extends EventSource {
			set onmessage(take) {
				const aged = (e) => JSON.stringify({...JSON.parse(e.data), age: 600000, within: 3600000});
				this.addEventListener("message", (e) => take({data: aged(e)}), {once: true});
			}
		}`})
	b.open(home + "/ui/topics")
	b.sees("tbody", "orders")
}

func (c *cluster) mustRun(args ...string) {
	c.t.Helper()
	if out, err := c.raftsman(args...); err != nil {
		c.t.Fatalf("raftsman %v: %v\n%s", args, err, out)
	}
}

// commitAt commits an offset in each of a topic's first partitions.
func commitAt(t *testing.T, admin *kadm.Client, group, topic string, at ...int64) error {
	offsets := make(kadm.Offsets)
	for partition, offset := range at {
		offsets.AddOffset(topic, int32(partition), offset, -1)
	}
	return admin.CommitAllOffsets(t.Context(), group, offsets)
}

// finishJobs has a new queue settle the ten records of the topic orders.
func (c *cluster) finishJobs(queue string, how kgo.AckStatus, deadLetterTopic string) {
	c.mustRun("group", "config", "set", queue, "share.auto.offset.reset=earliest")
	if deadLetterTopic != "" {
		c.mustRun("group", "config", "set", queue, "errors.deadletterqueue.topic.name="+deadLetterTopic)
	}
	worker := c.Client(kgo.ShareGroup(queue), kgo.ConsumeTopics("orders"))
	for left := 10; left > 0; {
		for _, job := range worker.PollFetches(c.t.Context()).Records() {
			job.Ack(how)
			left--
		}
		expect.NoError(c.t, worker.FlushAcks(c.t.Context()))
	}
}

// showsProtection looks at a protected and an internal topic.
func showsProtection(c *cluster, b *browser) {
	const actions = `String([...document.querySelectorAll(".heading [data-action]")].map((e) => e.dataset.action))`
	c.mustRun("topic", "create", "ledger", "--config", "deletion.protection.enable=true")
	b.press("3")
	b.sees("[data-key=ledger] .badge.info", "protected")
	b.sees("[data-key=__consumer_offsets] .badge", "internal")
	b.click("[data-key=ledger] a")
	b.sees("[data-fact=Protection]", "protected against deletion")
	expect.That(eval[string](b, actions)).Is(c.t, "Produce,Add partitions,Protection")
	c.mustRun("topic", "config", "set", "ledger", "deletion.protection.enable=false", "--accept-loss")
	b.sees(".heading", "Empty topic")
	c.mustRun("topic", "config", "set", "ledger", "cleanup.policy=compact", "--accept-loss")
	b.until("only the actions of a compacted topic", actions+` === "Produce,Add partitions,Protection,Delete topic"`, time.Minute)
	b.press("3")
	b.click("[data-key=__consumer_offsets] a")
	b.sees("[data-fact=Protection]", "Internal")
	expect.That(eval[string](b, actions)).Is(c.t, "")
}

// TestConsoleAtScale finds the one stalled group among 10,000, with as many topics. It logs how long each list takes.
func TestConsoleAtScale(t *testing.T) {
	const size, stalled = 10_000, "group-7654"
	c := clusterSpec{nodes: 3, ttl: steadyLease, measured: true}.start(t)
	client := c.Client(kgo.RequestTimeoutOverhead(2*time.Minute), kgo.RetryTimeout(2*time.Minute))
	admin := kadm.NewClient(client)
	admin.SetTimeoutMillis(120_000)
	for first := 0; first < size; first += 500 {
		var names []string
		for i := range 500 {
			names = append(names, fmt.Sprint("topic-", first+i))
		}
		created, err := admin.CreateTopics(t.Context(), 1, 3, nil, names...)
		expect.NoError(t, errors.Join(err, created.Error()))
	}
	expect.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "topic-7654"}).FirstErr())
	var commits errgroup.Group
	commits.SetLimit(64)
	for i := range size {
		commits.Go(func() error { return commitAt(t, admin, fmt.Sprint("group-", i), fmt.Sprint("topic-", i), 0) })
	}
	expect.NoError(t, commits.Wait())
	c.mustRun("group", "config", "set", "queue", "share.auto.offset.reset=earliest")
	c.Client(kgo.ShareGroup("queue"), kgo.ConsumeTopics("topic-1"))

	b, home := startBrowser(t), "http://"+c.HTTP[0]
	eval[any](b, "0") // the browser has started
	began := time.Now()
	b.open(home + "/ui/topics")
	b.sees("tbody", "topic-0")
	t.Logf("/ui/topics opens in %v for the node's first viewer, with an empty cache", time.Since(began).Round(time.Millisecond))
	b.press("1")
	b.until("the stall", fmt.Sprintf(`document.querySelector("#attention tbody")?.textContent.startsWith(%q)`, stalled+"stalled"), 5*time.Minute)
	b.until("all other verdicts", `!/unknown for [\d,]{3}/.test(document.querySelector("#attention").innerText)`, 5*time.Minute)
	finds := map[string]string{"": stalled, "groups": stalled, "queues": "queue", "topics": "topic-0", "partitions": "topic-0"}
	for _, name := range eval[[]string](b, `[...document.querySelectorAll("nav a")].map((a) => a.dataset.page)`) {
		shown := fmt.Sprintf(`document.querySelector("main h1") && !document.querySelector("main [data-state=loading]") &&
			(document.querySelector("main tbody a")?.textContent ?? "").startsWith(%q)`, finds[name])
		began := time.Now()
		b.click(fmt.Sprintf("nav [data-page=%q]", name))
		b.until("the list of "+name, shown, time.Minute)
		byLink := time.Since(began)
		began = time.Now()
		b.open(home + "/ui/" + name)
		b.until("the list of "+name, shown, time.Minute)
		t.Logf("/ui/%s opens in %v by its link, and in %v by its address", name, byLink.Round(time.Millisecond), time.Since(began).Round(time.Millisecond))
	}
	load, _ := os.ReadFile("/proc/loadavg") // only for the log
	t.Logf("the machine's load: %s", strings.TrimSpace(string(load)))

	b.press("5")
	b.sees(".total", "1–100 of 10,000")
	b.press("]")
	b.sees(".total", "101–200 of 10,000")
	b.press("/")
	b.press("topic-9999")
	b.sees("tbody tr:only-child", "group-9999")
	b.open(home + "/ui/topic?name=topic-7654")
	b.sees("#readers tr.bad", stalled)
}
