//go:build system

package system

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/security"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// TestConsoleDialogs tries every dialog that the console's source declares. A new one is found by itself, or fails
// the test until fillForDialogs makes its button appear.
func TestConsoleDialogs(t *testing.T) {
	s := newSite(t, 1)
	s.up(1, "--bootstrap", "--secure")
	s.fillForDialogs()
	b, home := startBrowser(t), "https://"+s.HTTP[0]
	devtools(b, security.SetIgnoreCertificateErrors, security.SetIgnoreCertificateErrorsParams{Ignore: true})
	b.size(1280, 900, "light")
	b.logIn(s.adminProfile().User, s.adminProfile().Password)

	keepsChangesOfOthers(s, b, home)
	changesTheListedQuota(s, b, home)
	protectsTopic(s, b, home)
	b.open(home + "/ui/access")
	b.act("Create user", "user", "carol", "password", viewerPassword, "password_again", viewerPassword+"!")
	b.sees("dialog[open] .problem", "The two passwords differ")

	spy := "{" + readText(t, filepath.Join("testdata", "dialog_spy.js")) + "}"
	devtools(b, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: spy})
	b.open(home + "/ui/operations")
	untried := declaredDialogs(t)
	tried := make(map[string]bool)
	for range 3 { // a page may show a button late
		for _, address := range b.crawl() {
			b.arriveAt(address)
			for _, opener := range eval[[]string](b, "Object.keys(spy.openers())") {
				if !tried[address+opener] {
					tried[address+opener] = true
					delete(untried, dialogTrial{browser: b, address: address, opener: opener}.run())
				}
			}
		}
		if len(untried) == 0 {
			break
		}
	}
	if len(untried) > 0 {
		t.Errorf("no button opens the dialogs at %q", slices.Sorted(maps.Keys(untried)))
	}
	b.clean()
}

// fillForDialogs makes one of everything that a dialog acts on.
func (s *site) fillForDialogs() {
	s.admin("topic", "create", "jobs", "--partitions", "1", "--config", "retention.ms=30d")
	s.produceJSON("jobs", `{"value":"a"}`+"\n"+`{"value":"b"}`)
	s.admin("group", "reset", "billing", "--topic", "jobs", "--to", "end", "--execute")
	s.admin("group", "config", "set", "workers", "share.auto.offset.reset=earliest")
	s.admin("quota", "set", "--user", "alice", "--producer-byte-rate", "1000")
	s.admin("acl", "create", "--allow", "User:alice", "--topic", "jobs", "--operation", "read")
	connect := func(opts ...kgo.Opt) *kgo.Client {
		client, err := new(s.adminProfile()).Kafka(dial.TCP(10*time.Second), append(opts, kgo.SeedBrokers(s.Kafka...))...)
		if err != nil {
			s.t.Fatal(err)
		}
		s.t.Cleanup(client.Close)
		return client
	}
	ctx := s.t.Context()
	worker := connect(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	worker.PollFetches(ctx).EachRecord(func(r *kgo.Record) { r.Ack(kgo.AckReject) })
	producer := connect(kgo.TransactionalID("invoicing"), kgo.TransactionTimeout(15*time.Minute), kgo.ConnIdleTimeout(15*time.Minute))
	if err := errors.Join(worker.FlushAcks(ctx), producer.BeginTransaction(), producer.ProduceSync(ctx, &kgo.Record{Topic: "jobs"}).FirstErr()); err != nil {
		s.t.Fatal(err)
	}
	worker.Close()
}

// keepsChangesOfOthers edits a quota that the command line changes meanwhile.
func keepsChangesOfOthers(s *site, b *browser, home string) {
	b.open(home + "/ui/quotas")
	b.fill("Edit the quota", "consumer_byte_rate", "5000")
	s.admin("quota", "set", "--user", "alice", "--producer-byte-rate", "2000")
	b.confirm()
	b.sees("tbody", "Produced bytes/s: 2.0 KiBFetched bytes/s: 4.9 KiB")

	b.fill("Edit the quota", "consumer_byte_rate", "6000")
	s.admin("quota", "set", "--user", "alice", "--consumer-byte-rate", "7000")
	b.confirm()
	b.sees("dialog[open] .problem", "already set to 7000")
	b.sees("tbody", "Fetched bytes/s: 6.8 KiB")
	b.clean("409")
}

// changesTheListedQuota edits and deletes the quota of a user whose name is "User:bob". Only Kafka's tools store one.
func changesTheListedQuota(s *site, b *browser, home string) {
	admin := kadm.NewClient(s.adminClient())
	for _, name := range []string{"bob", "User:bob"} {
		_, err := admin.AlterClientQuotas(s.t.Context(), []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &name}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 100}, {Key: "consumer_byte_rate", Value: 200}},
		}})
		expect.NoError(s.t, err)
	}
	const odd, plain = "[data-key='user User:bob']", "[data-key='user bob']"
	b.open(home + "/ui/quotas")
	b.act("Edit the quota of user User:bob", "consumer_byte_rate", "")
	b.until("its limit to go", fmt.Sprintf(`!document.querySelector(%q).textContent.includes("Fetched")`, odd), time.Minute)
	b.act("Delete the quota of user User:bob")
	b.until("its row to go", fmt.Sprintf(`!document.querySelector(%q)`, odd), time.Minute)
	b.sees(plain, "Produced bytes/s: 100 BFetched bytes/s: 200 B")
	s.admin("quota", "set", "--user", "bob", "--producer-byte-rate", "none", "--consumer-byte-rate", "none")
	b.clean()
}

func protectsTopic(s *site, b *browser, home string) {
	b.open(home + "/ui/topic?name=jobs")
	b.fill("Protection")
	b.click("dialog[open] [name=protect]")
	b.confirm()
	b.sees("[data-key='deletion.protection.enable']", "changed")
	if _, err := s.try("", "topic", "delete", "jobs", "--yes"); err == nil {
		b.t.Fatal("the protected topic was deleted")
	}
	b.fill("Protection")
	b.click("dialog[open] [name=protect]")
	b.confirm()
	b.sees("dialog[open] .preview", "Warning")
	b.confirm()
	b.sees("[data-key='deletion.protection.enable']", "false")
	b.until("the dialog to close", `!document.querySelector("dialog[open]")`, 20*time.Second)
	s.admin("topic", "config", "unset", "jobs", "deletion.protection.enable")

	b.open(home + "/ui/topic?name=__consumer_offsets")
	b.sees(".heading .buttons", "Browse records")
	if buttons := eval[string](b, `document.querySelector(".heading .buttons").textContent`); buttons != "Browse records" {
		b.t.Errorf("an internal topic offers %q", buttons)
	}
	b.clean()
}

// declaredDialogs returns the file and line of each call of ask. It fails if a dialog is made in another way.
func declaredDialogs(t *testing.T) map[string]bool {
	files, err := filepath.Glob("../../internal/httpapi/dashboard/static/*.js")
	if err != nil {
		t.Fatal(err)
	}
	call := regexp.MustCompile(`(^|[^.\w])ask\([^)]`)
	ownDialog := regexp.MustCompile(`\("dialog",|[^.\w](confirm|prompt)\(`)
	sites := make(map[string]bool)
	for _, file := range files {
		name := filepath.Base(file)
		for i, line := range strings.Split(readText(t, file), "\n") {
			if call.MatchString(line) {
				sites[fmt.Sprintf("%s:%d", name, i+1)] = true
			}
			if ownDialog.MatchString(line) && name != "dialog.js" {
				t.Errorf("%s:%d makes a dialog without ask", name, i+1)
			}
		}
	}
	if len(sites) == 0 {
		t.Fatal("the source declares no dialog")
	}
	return sites
}

// crawl returns the address of one page of each kind that links lead to. It leaves out internal topics.
func (b *browser) crawl() (addresses []string) {
	const links = `[...document.querySelectorAll("nav a, main a")].filter((a) => a.origin === location.origin && a.pathname.startsWith("/ui/")).map((a) => a.href)`
	paths := make(map[string]bool)
	for next := 0; ; next++ {
		for _, address := range eval[[]string](b, links) {
			path, _, _ := strings.Cut(address, "?")
			if !paths[path] && !strings.Contains(address, "__") {
				paths[path] = true
				addresses = append(addresses, address)
			}
		}
		if next == len(addresses) {
			return addresses
		}
		b.arriveAt(addresses[next])
	}
}

// arriveAt opens a page after another one, to which Back returns.
func (b *browser) arriveAt(address string) {
	eval[any](b, fmt.Sprintf(`(spy.visit("/ui/nodes?before"), spy.visit(%q))`, address))
	b.until("the page to load", "spy.quiet()", time.Minute)
}

// dialogTrial checks the promises of dialog.js for the dialog that one button opens.
type dialogTrial struct {
	*browser
	address, opener string
}

// run returns the file and line that declare the dialog.
func (d dialogTrial) run() (site string) {
	d.t.Log("trying", d.opener, "at", d.address)
	d.open()
	site = eval[string](d.browser, "spy.site")
	d.wantChanges(0, "opening it with Enter twice")
	d.namesSubject()
	d.ignoresUnchangedForm()
	previews := d.voidsPreview()
	d.submitsOnce()

	d.open()
	d.edit()
	d.closesWithPage(previews)
	return site
}

func (d dialogTrial) errorf(format string, args ...any) {
	d.t.Helper()
	d.t.Errorf("%s, %s: %s", d.address, d.opener, fmt.Sprintf(format, args...))
}

func (d dialogTrial) do(script string)      { eval[any](d.browser, "void ("+script+")") }
func (d dialogTrial) is(script string) bool { return eval[bool](d.browser, "Boolean("+script+")") }

func (d dialogTrial) await(what, script string) {
	d.t.Helper()
	d.until(fmt.Sprintf("%s, in the dialog %q", what, eval[string](d.browser, `spy.form()?.innerText ?? ""`)), script, 30*time.Second)
}

func (d dialogTrial) wantChanges(want int, after string) {
	d.t.Helper()
	if got := eval[int](d.browser, "spy.changes.length"); got != want {
		d.errorf("%d changes were sent after %s, want %d", got, after, want)
	}
}

// subject is what the page is about, if anything.
func (d dialogTrial) subject() string {
	u, err := url.Parse(d.address)
	if err != nil {
		d.t.Fatal(err)
	}
	return u.Query().Get("name") + u.Query().Get("topic") + u.Query().Get("id")
}

// exports is true of the dialog that changes nothing. Its search counts as its change.
func (d dialogTrial) exports() bool { return d.opener == "Export" }

func (d dialogTrial) open() {
	d.arriveAt(d.address)
	button := fmt.Sprintf("spy.openers()[%q]", d.opener)
	d.await("its button", button)
	d.do("spy.changes.length = 0, window.opened = " + button + ", opened.focus()")
	d.press(enter + enter)
	d.await("the dialog", "spy.form() && spy.idle()")
	d.do("document.activeElement.blur()") // closes a list of options that the second Enter has opened
}

// edit changes the form if it has fields, and ends the pause.
func (d dialogTrial) edit() {
	d.do(fmt.Sprintf("spy.controls().length && spy.edit(%q), spy.endPause()", d.subject()))
}

// namesSubject looks in the title for the subject of the page, and for that of the button's row.
func (d dialogTrial) namesSubject() {
	title := eval[string](d.browser, "spy.form().firstChild.textContent")
	row := eval[string](d.browser, `opened.closest("tr")?.querySelector("th").innerText.split("\n")[0] ?? ""`)
	if !strings.Contains(title, d.subject()) || !strings.Contains(title, strings.Trim(row, "–")) {
		d.errorf("the title %q lacks %q or %q", title, d.subject(), row)
	}
}

func (d dialogTrial) ignoresUnchangedForm() {
	emptyRecord := d.opener == "Produce"
	if !d.is("spy.controls().length") || emptyRecord || d.exports() {
		return
	}
	d.do("spy.endPause(), spy.button().click()")
	d.await("the response", "spy.idle() || spy.changes.length")
	d.wantChanges(0, "submitting the unchanged form")
}

// voidsPreview changes the form while its preview loads, and after it has appeared. It leaves a changed form, and
// reports whether submitting that asks for a preview. If it does not, the change is under way.
func (d dialogTrial) voidsPreview() (previews bool) {
	if !d.is("spy.controls().length") {
		return false
	}
	d.edit()
	d.do("spy.holding = true, spy.button().click()")
	d.await("a request", "spy.held.length || spy.changes.length")
	if !d.is("spy.held.length") {
		d.do("spy.release()")
		return false
	}
	d.edit()
	d.do("spy.release()")
	d.await("the outdated preview", "spy.quiet()")
	d.wantChanges(0, "editing while the preview loads")
	if d.is("spy.preview()") {
		d.errorf("it shows the preview of an earlier form")
	}
	d.edit()
	d.do("spy.button().click()")
	d.await("the preview", "spy.preview() || spy.changes.length")
	if d.is("spy.preview()") {
		d.edit()
		if d.is("spy.preview()") {
			d.errorf("its preview outlasts a change of the form")
		}
		d.edit()
	}
	return true
}

// submit presses the button until a change is under way. No gesture that may have caused a preview confirms it.
func (d dialogTrial) submit(changes int) {
	sent := fmt.Sprintf("spy.changes.length >= %d", changes)
	if !d.is(sent + " || spy.preview()") {
		d.do("spy.endPause(), spy.button().focus()")
		d.press(enter)
		d.await("a preview or a change", sent+" || spy.preview()")
	}
	if !d.is(sent) {
		d.repeatGestures()
		d.do("spy.endPause()")
		d.press(enter) // the preview has the focus
		d.repeatLastingGestures()
		d.wantChanges(changes-1, "the gestures that caused the preview")
		d.do("spy.button().focus()")
		d.press(enter)
		d.await("the change", sent)
	}
	d.repeatGestures()
	d.do("spy.endPause(), spy.button().click()")
	d.wantChanges(changes, "confirming repeatedly")
}

// repeatGestures presses Enter, and clicks the button.
func (d dialogTrial) repeatGestures() {
	d.press(enter)
	d.do("spy.form() && spy.button().click()")
}

// repeatLastingGestures holds Enter on the button, and ends a double click on it. Both may outlast the pause.
func (d dialogTrial) repeatLastingGestures() {
	d.do("spy.button().focus()")
	devtools(d.browser, input.DispatchKeyEvent, input.DispatchKeyEventParams{
		Type: input.DispatchKeyEventTypeKeyDown, Key: "Enter", Code: "Enter", Text: "\r", WindowsVirtualKeyCode: 13, AutoRepeat: new(true),
	})
	d.do(`spy.button().dispatchEvent(new MouseEvent("click", {detail: 2, bubbles: true, cancelable: true}))`)
}

// submitsOnce has the response to a first change lost, and lets a second one succeed.
func (d dialogTrial) submitsOnce() {
	d.submit(1)
	body := eval[string](d.browser, "spy.changes[0].body")
	if strings.Contains(body, `"topic":"jobs"`) && !strings.Contains(body, `"id":"`) && !strings.Contains(body, `"version":"`) && !d.exports() {
		d.errorf("it would change a later topic of the same name: %s", body)
	}
	d.do("spy.changes[0].lose()")
	d.await("the failure", `spy.idle() && spy.form().querySelector("[role=alert]").textContent`)
	if problem := eval[string](d.browser, `spy.form().querySelector("[role=alert]").textContent`); !strings.Contains(problem, "may have been") && !d.exports() {
		d.errorf("after a lost response it says %q", problem)
	}
	d.repeatGestures()
	d.wantChanges(1, "a lost response")

	d.submit(2)
	d.do("spy.changes[1].succeed()")
	d.await("the result", "spy.idle()")
	if d.is("spy.form()") {
		d.repeatGestures()
		d.do("spy.endPause()")
		d.repeatLastingGestures()
	}
	d.wantChanges(2, "the result")
}

// closesWithPage goes Back, while a preview loads if the dialog has one.
func (d dialogTrial) closesWithPage(previews bool) {
	if previews {
		d.do("spy.holding = true, spy.button().click()")
		d.await("the request", "spy.held.length")
	}
	d.do("history.back()")
	d.await("Back to close it", `location.search === "?before" && !spy.form()`)
	d.do("spy.release()")
	d.await("the preview", "spy.quiet()")
	d.wantChanges(0, "going Back")
}
