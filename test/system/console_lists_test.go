//go:build system

package system

import (
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/security"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// wideName is wider than a phone, and has no place to break. narrowName fits on one line of it.
var wideName, narrowName = strings.Repeat("long_", 30), "eu-west.payments-ledger"

var rawError = regexp.MustCompile(`deadline exceeded|i/o timeout|dial tcp|connection refused`)

// TestConsoleLists checks every list of every page. It finds the pages by their links, so a new one is included.
func TestConsoleLists(t *testing.T) {
	s := newSite(t, 3)
	s.up(1, "--bootstrap", "--secure")
	s.up(2, s.joining(1)...)
	s.up(3, s.joining(1)...)
	s.awaitMembers(s.adminEtcdctl, "https", 1, 2, 3)
	s.fillLists(wideName)
	s.fillLists(narrowName)

	b := startBrowser(t)
	devtools(b, security.SetIgnoreCertificateErrors, security.SetIgnoreCertificateErrorsParams{Ignore: true})
	b.allowOutages()
	b.logIn(s.adminProfile().User, s.adminProfile().Password)
	b.open("https://" + s.HTTP[0] + "/ui/")
	filled := make(map[string][]listState)
	b.eachPage(func(address string) {
		filled[address] = b.lists()
		b.checkLists(address)
	})
	for _, name := range []string{"node", "topic", "records", "group", "queue", "subject"} {
		isPage := func(address string) bool { return strings.HasPrefix(address, "/ui/"+name+"?") }
		if !slices.ContainsFunc(slices.Collect(maps.Keys(filled)), isPage) {
			t.Errorf("no link leads to the page %s", name)
		}
	}
	b.clean("503") // a coordinator that is still starting

	s.Node(2).MustKill()
	s.Node(3).MustKill()
	b.visit("/ui/groups")
	b.until("the groups to be unknown", `document.querySelector("main .table:is([data-state=unknown], [data-state=stale])")`, 2*time.Minute)
	for address, before := range filled {
		b.visit(address)
		text := eval[string](b, `document.querySelector("main").innerText`)
		isGroup := strings.HasPrefix(address, "/ui/group?")
		if rawError.MatchString(text) || isGroup && !strings.Contains(text, "2 of 3 nodes are down") {
			t.Errorf("without two of three nodes, %s does not name the cause:\n%s", address, text)
		}
		if strings.HasPrefix(address, "/ui/topic?") {
			b.sees("[data-fact='Estimated size']", "–")
		}
		for _, now := range b.lists() {
			hadRows := func(l listState) bool { return l.Caption == now.Caption && l.Rows > 0 }
			if now.Rows == 0 && now.State == "whole" && slices.ContainsFunc(before, hadRows) {
				t.Errorf("without two of three nodes, %s says of %s: %s", address, now.Caption, now.Text)
			}
		}
	}
}

// fillLists makes one of each thing that the console lists.
func (s *site) fillLists(name string) {
	t := s.t
	s.admin("topic", "create", name, "--partitions", "2", "--replication-factor", "3")
	s.admin("topic", "create", "dlq."+name, "--config", "errors.deadletterqueue.group.enable=true")
	s.admin("user", "create", name, "--client-dir", filepath.Join(s.Dir, name))
	s.admin("acl", "create", "--allow", "User:"+name, "--topic", name, "--operation", "read")
	s.admin("quota", "set", "--user", name, "--producer-byte-rate", "10MiB")
	s.admin("schema", "register", name+"-value", writeText(t, filepath.Join(s.Dir, "payment.avsc"), paymentSchema))
	s.admin("group", "config", "set", name+"queue", "share.auto.offset.reset=earliest", "errors.deadletterqueue.topic.name=dlq."+name)
	s.produceJSON(name, fmt.Sprintf(`{"key":%q,"value":%[1]q,"headers":{%[1]q:%[1]q}}`, name))

	member := s.adminClient(kgo.ClientID(name), kgo.ConsumerGroup(name), kgo.ConsumeTopics(name))
	expect.NoError(t, member.CommitRecords(t.Context(), member.PollFetches(t.Context()).Records()...))
	worker := s.adminClient(kgo.ClientID(name), kgo.ShareGroup(name+"queue"), kgo.ConsumeTopics(name))
	worker.PollFetches(t.Context()).Records()[0].Ack(kgo.AckReject)
	expect.NoError(t, worker.FlushAcks(t.Context()))
	producer := s.adminClient(kgo.ClientID(name), kgo.TransactionalID(name), kgo.TransactionTimeout(15*time.Minute))
	expect.NoError(t, producer.BeginTransaction())
	expect.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: name}).FirstErr())
}

// adminClient ends with the test, without waiting for nodes that may be down.
func (s *site) adminClient(opts ...kgo.Opt) *kgo.Client {
	admin := s.adminProfile()
	client, err := admin.Kafka(dial.TCP(5*time.Second), append(opts, kgo.SeedBrokers(s.Kafka[0]), kgo.WithContext(s.t.Context()))...)
	expect.NoError(s.t, err)
	s.t.Cleanup(client.Close)
	return client
}

// eachPage opens one address of each page that links lead to. It prefers those with long names.
func (b *browser) eachPage(check func(address string)) {
	b.t.Helper()
	addresses := []string{"/ui/"}
	seen := map[string]bool{"/ui/": true}
	for i := 0; i < len(addresses); i++ {
		b.visit(addresses[i])
		links := eval[[]string](b, `[...document.querySelectorAll("nav a, main a")].filter((a) => a.origin === location.origin)
			.map((a) => a.pathname + a.search).sort((a, b) => b.length - a.length)`)
		for _, link := range links {
			to, err := url.Parse(link)
			expect.NoError(b.t, err)
			if !seen[to.Path] {
				seen[to.Path] = true
				addresses = append(addresses, link)
			}
		}
		check(addresses[i])
	}
	b.t.Logf("checked %d pages", len(addresses))
}

// visit follows a link within the console, and waits until no list is loading.
func (b *browser) visit(address string) {
	b.t.Helper()
	eval[any](b, fmt.Sprintf(`(() => {
		const a = document.body.appendChild(Object.assign(document.createElement("a"), {href: %q}));
		a.click();
		a.remove();
	})()`, address))
	b.awaitLists(address)
}

func (b *browser) awaitLists(address string) {
	b.t.Helper()
	b.until("the lists of "+address, `document.querySelector("main h1") && window.requests === 0 && !`+shownLists+`.some((e) => e.dataset.state === "loading")`, time.Minute)
}

const shownLists = `[...document.querySelectorAll("main .table")].filter((e) => e.checkVisibility())`

type listState struct {
	Caption, State, Text, Filter string
	Rows                         int
}

func (b *browser) lists() []listState {
	b.t.Helper()
	return eval[[]listState](b, shownLists+`.map((e) => ({
		Caption: e.querySelector("caption").textContent, State: e.dataset.state, Text: e.innerText.slice(0, 300),
		Filter: e.querySelector(".filter")?.value, Rows: e.querySelectorAll("tbody tr").length,
	}))`)
}

// allowOutages gives later pages the function outage(on), which fails all their requests. window.requests counts
// those that wait for their first response since the last link was followed.
func (b *browser) allowOutages() {
	b.t.Helper()
	devtools(b, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: `{
		const realFetch = fetch, RealSource = EventSource, answered = new Set();
		let failing = false, stream;
		window.requests = 0;
		window.fetch = async (address, options) => {
			if (failing) return Response.json({error: "an outage"}, {status: 503});
			const first = Number(!answered.has(address));
			window.requests += first;
			return realFetch(address, options).finally(() => {
				answered.add(address);
				setTimeout(() => { window.requests -= first; }, 100);
			});
		};
		addEventListener("click", () => {
			answered.clear();
			window.requests++; // a page makes its requests after it was built
			setTimeout(() => window.requests--, 100);
		}, true);
		window.EventSource = class extends RealSource {
			constructor(address) {
				super(address);
				stream = this;
				this.addEventListener("message", (e) => failing && e.stopImmediatePropagation());
			}
		};
		window.outage = (on) => {
			failing = on;
			if (on) stream.dispatchEvent(new Event("error"));
		};
	}`})
}

// checkLists checks the page that is open. It needs allowOutages.
func (b *browser) checkLists(address string) {
	b.t.Helper()
	b.checkNarrow(address)
	b.checkBack(address)
	b.checkOutage(address)
}

// brokenTexts finds names, times and badges that take several lines although they would fit on one.
const brokenTexts = `[...document.querySelectorAll("main :is(tbody th, tbody a, .badge, .nowrap, time, .facts dd)")].flatMap((e) => {
	const text = e.firstChild?.nodeType === Node.TEXT_NODE && e.firstChild, range = new Range();
	const isSentence = text && e.matches("dd") && / [a-z]/i.test(text.data);
	if (!text || text.length > 30 || isSentence) return [];
	range.selectNode(text);
	return new Set([...range.getClientRects()].map((r) => Math.round(r.top))).size > 1 ? [text.data] : [];
})`

func (b *browser) checkNarrow(address string) {
	b.t.Helper()
	for _, width := range []int64{360, 800, 1280} {
		b.size(width, 900, "light")
		b.until("the charts to fit", `[...document.querySelectorAll(".chart svg")].every((e) => e.getBoundingClientRect().right <= innerWidth)`, time.Minute)
		b.shoot(fmt.Sprintf("lists-%s-%d", strings.TrimPrefix(strings.Split(address, "?")[0], "/ui/"), width))
		if over := eval[int](b, "document.documentElement.scrollWidth - document.documentElement.clientWidth"); over > 0 {
			b.t.Errorf("%s is %d pixels wider than %d: %s", address, over, width, eval[string](b, tooWide))
		}
		if width == 360 && eval[bool](b, `[...document.querySelectorAll(".table > .grid")].some((e) => e.scrollWidth > e.clientWidth)`) {
			b.t.Errorf("a list of %s scrolls sideways on a phone", address)
		}
		if broken := eval[[]string](b, brokenTexts); len(broken) > 0 {
			b.t.Errorf("at %d pixels, %s breaks %q", width, address, broken)
		}
	}
}

// checkBack types a filter and reverses the order in each list, leaves the page, and returns.
func (b *browser) checkBack(address string) {
	b.t.Helper()
	const choices = shownLists + `.map((e) => [e.querySelector(".filter")?.value, ...[...e.querySelectorAll("thead th")].map((th) => th.ariaSort)].join()).join(" ")`
	eval[any](b, shownLists+`.forEach((e, i) => {
		e.querySelector(".sort").click();
		const filter = e.querySelector(".filter");
		if (filter) Object.assign(filter, {value: "long " + i}).dispatchEvent(new Event("input"));
	})`)
	chosen := eval[string](b, choices)
	b.visit("/ui/elsewhere")
	eval[any](b, "history.back()")
	b.until("Back to keep "+chosen+" in "+address, fmt.Sprintf("location.pathname !== '/ui/elsewhere' && %s === %q", choices, chosen), time.Minute)
	b.visit(address)
	if slices.ContainsFunc(b.lists(), func(l listState) bool { return l.Filter != "" }) {
		b.t.Errorf("a link to %s brings an earlier filter back", address)
	}
}

// checkOutage fails all requests, first of an open page and then of a new one.
func (b *browser) checkOutage(address string) {
	b.t.Helper()
	const doubtful = shownLists + `.every((e) => ["stale", "unknown"].includes(e.dataset.state) && e.querySelector(":scope > .note").checkVisibility() &&
		!e.querySelector(":scope > .none").checkVisibility())`
	eval[any](b, "outage(true)")
	b.until("all lists of "+address+" to say that they are not current", doubtful, time.Minute)
	b.visit(address)
	b.until("all lists of "+address+" to say that they are unknown", doubtful, time.Minute)
	if text := eval[string](b, `document.querySelector("main").innerText`); strings.Contains(text, "There are no") {
		b.t.Errorf("during an outage, %s says:\n%s", address, text)
	}
	eval[any](b, "outage(false)")
	b.until("the page to be live", live, time.Minute)
}
