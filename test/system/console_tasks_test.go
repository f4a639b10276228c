//go:build system

package system

import (
	"encoding/base64"
	encoding "encoding/binary"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	cdpbrowser "github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/testkit/testregistry"
)

const paymentSchema = `{"type":"record","name":"Payment","fields":[{"name":"id","type":"long"},{"name":"status","type":"string"},
{"name":"customer","type":{"type":"record","name":"Customer","fields":[{"name":"city","type":"string"}]}}]}`

// findsAvroRecords fills the topic payments, and searches it by a field.
func findsAvroRecords(s *site, b *browser, home string, registry *testregistry.Registry) {
	id := registry.Add("payments-value", "AVRO", paymentSchema)
	var lines strings.Builder
	for i := range 750 {
		value := encoding.AppendVarint(nil, 9007199254740993+int64(i))
		for _, text := range []string{[]string{"paid", "open"}[i%2], []string{"München", "Paris", "Oslo"}[i%3]} {
			value = append(encoding.AppendVarint(value, int64(len(text))), text...)
		}
		fmt.Fprintf(&lines, `{"key":"%05d","value_base64":%q,"headers":{"source":"shop"}}`+"\n", i, base64.StdEncoding.EncodeToString(testregistry.Frame(id, value)))
	}
	s.admin("topic", "create", "payments", "--partitions", "2")
	s.produceJSON("payments", lines.String())
	b.open(home + "/ui/records?topic=payments")
	b.sees(".records", `"city":"Oslo"`)
	eval[any](b, `document.querySelector("[name=field]").value = "customer.city=München"`)
	b.click(".search button")
	b.sees(".status", "100 matches")
	b.sees(".records", `{"id":9007199254740993,`)
	b.sees(".records mark", "München")
	b.click(".json summary")
	b.looks("avro")

	s.produceJSON("payments", `{"key":"unknown","value":"\u0000\u0000\u0000\u0000c\u0002x"}`)
	b.open(home + "/ui/records?topic=payments&value=63+02")
	b.sees(".records .hex mark", "63 02")
	b.sees(".records .note", "can't be decoded")
	b.looks("undecoded")
}

// exportsRecords exports more matches than a page lists, and has produce read them back.
func exportsRecords(s *site, b *browser, home string) {
	b.open(home + "/ui/records?topic=payments&field=" + url.QueryEscape("customer.city=München"))
	if table := b.export("csv", "payments.csv"); strings.Count(table, `""München""`) != 250 || !strings.HasPrefix(table, "\ufeffpartition") || !strings.Contains(table, `"'00003"`) {
		b.t.Errorf("the CSV file begins %.500q", table)
	}
	b.sees("dialog[open] .note", "1 of the records could not be decoded")
	b.sees("dialog[open]", "may lack matching records")
	b.looks("export")
	b.press(escape)
	if lines := b.export("jsonl-decoded", "payments.jsonl"); !strings.Contains(lines, `"value":{"id":9007199254740993,`) {
		b.t.Errorf("the decoded file begins %.500q", lines)
	}
	b.press(escape)
	lines := b.export("jsonl", "payments.jsonl")
	s.admin("topic", "create", "copies", "--partitions", "1")
	s.produceJSON("copies", lines)
	b.open(home + "/ui/records?topic=copies")
	place := regexp.MustCompile(`"topic":.*"offset":\d+`)
	if again := b.export("jsonl", "copies.jsonl"); strings.Count(again, "\n") != 250 || place.ReplaceAllString(again, "") != place.ReplaceAllString(lines, "") {
		b.t.Errorf("produce has turned\n%.500s\ninto\n%.500s", lines, again)
	}

	b.open(home + "/ui/records?topic=orders&from=offset&at=-20000") // a file of several parts
	if n := strings.Count(b.export("jsonl", "orders.jsonl"), "\n"); n != 4*20000 {
		b.t.Errorf("%d records were exported", n)
	}
}

// producesWithSchema writes to a wide topic, and finds the records among its latest.
func producesWithSchema(s *site, b *browser, home string, registry *testregistry.Registry) {
	registry.Add("refunds-value", "AVRO", paymentSchema)
	s.admin("topic", "create", "refunds", "--partitions", "40")
	s.produceJSON("refunds", `{"key":"k","value":"no JSON"}`)
	b.open(home + "/ui/records?topic=refunds")
	b.act("Produce", "key", "{\"id\": 1}\t", "value", `{"id":1,"status":"open","customer":{"city":"Oslo"}}`)
	b.sees("dialog[open]", "Written to partition")
	b.looks("produce-schema")
	b.press(escape)
	b.sees(".records .size", "avro")
	b.sees(".record-key", `{"id": 1}<U+0009>`)
	b.open(home + "/ui/records?topic=refunds&field=id")
	b.sees(".status", "matches may be missing")
}

func managesQuotas(b *browser, home string) {
	b.open(home + "/ui/quotas")
	b.act("Set quota", "user", "alice", "producer_byte_rate", "fast")
	b.sees("dialog[open] .problem", "not a number")
	b.looks("set-quota")
	b.press(escape)
	b.act("Set quota", "user", "alice", "producer_byte_rate", "10MiB")
	b.act("Edit the quota of user alice", "consumer_byte_rate", "20MiB")
	b.sees("tbody", "10 MiBFetched bytes/s: 20 MiB")
	b.looks("quotas")
	b.act("Delete the quota of user alice")
	b.sees("main", "There are no quotas")
}

func resetsAndDeletes(s *site, b *browser, home string) {
	s.admin("group", "reset", "ledger", "--topic", "payments", "--to", "end", "--execute")
	b.open(home + "/ui/group?name=ledger")
	b.sees("main", "payments/1")
	b.act("Reset offsets", "partitions", "payments/1", "from", "start")
	b.sees("dialog[open] .preview td:last-child", "repeats")
	b.sees("dialog[open] .preview b", "and skips 0.")
	b.confirm()
	b.until("only partition 1 to lag", `String([...document.querySelectorAll("[data-title=Lag]")].map((td) => td.dataset.value > 0)) === "false,true"`, 20*time.Second)
	b.act("Delete group")
	b.sees("h1", "Consumer groups")

	b.open(home + "/ui/topic?name=payments")
	b.sees("[data-fact=Records]", "751")
	b.act("Delete topic", "confirm", "orders")
	b.sees("dialog[open] .problem", "not the topic's name")
	b.looks("delete-topic")
	b.press(escape)
	b.act("Empty topic", "confirm", "payments")
	b.until("no records", `document.querySelector("[data-fact=Records]").textContent === "0"`, 20*time.Second)
	b.act("Delete topic", "confirm", "payments")
	b.sees("[data-key=copies] [data-title=Records]", "250")
	if left := s.admin("topic", "list") + s.admin("group", "list"); strings.Contains(left, "payments") || strings.Contains(left, "ledger") {
		b.t.Errorf("not deleted:\n%s", left)
	}
	b.clean("400", "404", "503") // the invalid quota; a last request for what was deleted
}

// sparesRecreatedTopic tries to empty a topic right after another has taken its name.
func sparesRecreatedTopic(s *site, b *browser, home string) {
	s.admin("topic", "create", "again", "--partitions", "1")
	b.open(home + "/ui/topics")
	b.sees("[data-key=again]", "again")
	eval[any](b, `void (async () => {
		const { post } = await import("/ui/static/forms.js"), { store } = await import("/ui/static/store.js");
		const old = { topic: "again", id: store.get("topic/again").id };
		await post("delete-topic", old);
		await post("create-topic", { topic: "again", partitions: 1 });
		await post("empty-topic", old);
	})().then(() => "emptied", String).then((outcome) => { window.outcome = outcome; })`)
	b.until("the requests to end", "window.outcome", time.Minute)
	if outcome := eval[string](b, "window.outcome"); !strings.Contains(outcome, "created again") {
		b.t.Errorf("emptying with the deleted topic's id: %s", outcome)
	}
	b.clean("404", "503") // the refusal; a request for the counts meanwhile
}

// browsesOneTopic logs in as a user who may only read one topic, and logs out.
func browsesOneTopic(s *site, b *browser, home string) {
	b.logIn(s.adminProfile().User, s.adminProfile().Password)
	b.open(home + "/ui/access")
	b.act("Create user", "user", "reader", "password", viewerPassword, "password_again", viewerPassword)
	b.sees("main", "reader")
	s.admin("acl", "create", "--allow", "User:reader", "--topic", "copies", "--operation", "read")
	// The browser caches a password in an address as it caches one from its prompt.
	b.run(chromedp.Navigate("about:blank"))
	devtools(b, network.SetExtraHTTPHeaders, network.SetExtraHTTPHeadersParams{Headers: network.Headers{}})
	b.run(chromedp.Navigate("https://reader:" + viewerPassword + "@" + s.HTTP[0] + "/whoami"))
	b.open(home + "/")
	b.sees("[data-key=copies] [data-title=Records]", "250")
	if page := eval[string](b, "document.body.innerText"); regexp.MustCompile(`orders|Nodes|Access|etcd`).MatchString(page) {
		b.t.Errorf("the reader sees too much:\n%s", page)
	}
	b.sees("#health", "your topics: healthy")
	b.click("tbody a")
	b.sees("[data-fact=Records]", "250")
	b.sees("#writers", "admin")
	b.sees(".heading .buttons", "Browse records")
	if buttons := eval[string](b, `document.querySelector(".heading .buttons").textContent`); buttons != "Browse records" {
		b.t.Errorf("the reader is offered %q", buttons)
	}
	b.looks("restricted")
	b.click("a.primary")
	b.sees(".records", "München")

	b.click("#logout")
	b.sees("main", "You are logged out")
	b.looks("logged-out")
	eval[any](b, `void fetch("/whoami").then((r) => { document.title = r.status; })`)
	b.sees("title", "401")
	b.clean("401", "favicon")
}

// abortsAndMoves has the actions that need a producer or a second node.
func abortsAndMoves(t *testing.T, c *cluster, b *browser, home string) {
	producer := c.Client(kgo.TransactionalID("billing-0"), kgo.TransactionTimeout(10*time.Minute))
	defer producer.Close()
	if err := errors.Join(producer.BeginTransaction(), producer.ProduceSync(t.Context(), &kgo.Record{Topic: "numbers"}).FirstErr()); err != nil {
		t.Fatal(err)
	}
	b.open(home + "/ui/transactions")
	b.sees("tbody", "Ongoing")
	b.looks("transactions")
	b.act("Abort billing-0")
	b.sees("main", "No transaction is open")

	b.open(home + "/ui/topic?name=hostile")
	b.act("Move hostile/0", "replica0", "1", "replica1", "1")
	b.sees("dialog[open] .problem", "distinct")
	b.looks("move")
	b.press(escape)
	b.act("Move hostile/0", "replica0", "2", "replica1", "1", "replica2", "3")
	b.sees("[data-title=Operation]", "hostile/0")
	b.until("the move to end", `document.querySelector("[data-title=Ended]").dataset.value`, time.Minute)
	b.clean("400", "503") // the repeated node; a coordinator that is still starting
}

func (s *site) produceJSON(topic, lines string) {
	s.t.Helper()
	if _, err := s.try(lines, "produce", topic, "--format", "json"); err != nil {
		s.t.Fatal(err)
	}
}

func (b *browser) click(selector string) {
	b.t.Helper()
	eval[any](b, fmt.Sprintf("document.querySelector(%q).click()", selector))
}

// export returns the file that the browser has saved, and leaves the dialog open.
func (b *browser) export(format, name string) string {
	b.t.Helper()
	dir := b.t.TempDir()
	devtools(b, cdpbrowser.SetDownloadBehavior, cdpbrowser.SetDownloadBehaviorParams{Behavior: cdpbrowser.SetDownloadBehaviorBehaviorAllow, DownloadPath: dir})
	b.act("Export", "format", format)
	var data []byte
	waitFor(b.t, "the download of "+name, time.Minute, func() bool {
		data, _ = os.ReadFile(filepath.Join(dir, name)) // it gets this name when it is complete
		return len(data) > 0
	})
	return string(data)
}
