//go:build system

package system

import (
	"fmt"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/security"
)

// TestConsoleInput has the browser in another time zone than the node.
func TestConsoleInput(t *testing.T) {
	s := startInNodeZone(t)
	s.fillForDialogs()
	s.fillClock()
	b, home := startBrowser(t), "https://"+s.HTTP[0]
	devtools(b, security.SetIgnoreCertificateErrors, security.SetIgnoreCertificateErrorsParams{Ignore: true})
	b.size(1280, 900, "light")
	b.logIn(s.adminProfile().User, s.adminProfile().Password)
	b.setZone(viewerZone)

	sharesSearchAcrossZones(b, home)
	resetsToTheInstantShown(s, b, home)
	exportsWhatIsTyped(b, home)
	keepsResultsForBack(s, b, home)
	saysWhatIsGone(s, b, home)
	showsAllHeaders(s, b, home)
	deletesKeyWhereItIs(s, b, home)
	readsEveryTimeField(b, home)
}

func (b *browser) setZone(name string) {
	devtools(b, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: name})
}

// typeInto sets the field that an expression finds, with the events of typing.
func (b *browser) typeInto(field, value string) {
	b.t.Helper()
	eval[any](b, fmt.Sprintf(`["input", "change"].map((kind) => Object.assign(%s, {value: %q}).dispatchEvent(new Event(kind, {bubbles: true})))`, field, value))
}

func searchField(name string) string { return `document.querySelector(".search [name=` + name + `]")` }

func (b *browser) seesFirstRecord(key string) {
	b.t.Helper()
	b.until("the record "+key, fmt.Sprintf(`document.querySelector(".records li")?.dataset.key === %q`, key), 20*time.Second)
}

func sharesSearchAcrossZones(b *browser, home string) {
	b.open(home + "/ui/records?topic=clock&from=time&at=" + url.QueryEscape("2026-01-05 7:30"))
	b.seesFirstRecord("0/23")
	b.sees(".status", "from 2026-01-05 07:30:00 +09:00 (Asia/Tokyo)")
	b.looks("search-by-time")
	shared := eval[string](b, "location.href")
	b.setZone("Europe/Berlin")
	b.open(shared)
	b.seesFirstRecord("0/23")
	b.sees(".understood", "2026-01-04 23:30:00 +01:00 (Europe/Berlin)")
	b.setZone(viewerZone)

	b.open(home + "/ui/records?topic=clock&from=time&at=-15m")
	b.until("the address to have an instant", `/at=\d{4}-.*%2B09%3A00/.test(location.search)`, 20*time.Second)
	b.open(home + "/ui/records?topic=clock&from=time&at=1730")
	b.sees(".notes .problem", "milliseconds since 1970")

	b.open(home + "/ui/records?topic=clock&field=" + url.QueryEscape("a=1 & b>2"))
	b.sees(".notes .problem", "join conditions with &&")
	b.open(home + "/ui/records?topic=clock&field=" + url.QueryEscape("day<2026-03-01"))
	b.sees(".status", "No record that was read has the field day.")
	b.sees(".notes", "2026-03-01 00:00:00 +00:00 (UTC)")
	b.clean("400")
}

func resetsToTheInstantShown(s *site, b *browser, home string) {
	b.open(home + "/ui/group?name=reader")
	b.sees("main", "clock/0")
	b.act("Reset offsets", "from", "time", "at", "2026-01-05 7:30")
	b.sees("dialog[open] .preview", "2026-01-05 07:30:00 +09:00 (Asia/Tokyo)")
	b.looks("reset-by-time")
	b.confirm()
	b.sees("[data-fact=Lag]", "49")
	if next := s.admin("consume", "clock", "--group", "reader", "--max", "1"); next != "23\n" {
		b.t.Errorf("the group continues with %q", next)
	}
}

func exportsWhatIsTyped(b *browser, home string) {
	b.open(home + "/ui/records?topic=clock")
	b.typeInto(searchField("value"), "/^4/")
	b.typeInto(searchField("from"), "time")
	b.typeInto(searchField("at"), "2026-01-06 06:00")
	if lines := b.export("jsonl", "clock.jsonl"); strings.Count(lines, "\n") != 5 || !strings.Contains(lines, `"value":"45"`) {
		b.t.Errorf("the export has\n%s", lines)
	}
	b.sees("dialog[open] [data-fact='Value contains']", "/^4/")
	b.sees(".status", "5 matches")
	b.looks("export-typed")
	b.press(escape)
	b.clean()
}

func keepsResultsForBack(s *site, b *browser, home string) {
	b.open(home + "/ui/records?topic=clock&value=7")
	b.sees(".status", "9 matches in 67 records")
	b.click(".records li a")
	b.sees(".status", "Partition 0, offset 7")
	b.seesFirstRecord("0/7")
	s.produceJSON("clock", `{"value":"77"}`)
	eval[any](b, "history.back()")
	b.sees(".status", "9 matches in 67 records")
	b.click(".search [type=submit]")
	b.sees(".status", "10 matches in 68 records")
	b.clean()
}

func saysWhatIsGone(s *site, b *browser, home string) {
	gone := func(address, why string) {
		b.t.Helper()
		b.open(address)
		b.sees(".gone", why)
		if eval[bool](b, `document.querySelector(".records li") !== null`) {
			b.t.Errorf("%s shows a record", address)
		}
	}
	one := home + "/ui/records?from=offset&one=1&partition=0"
	gone(one+"&topic=clock&at=2", "now starts at offset 5")
	gone(one+"&topic=clock&at=500", "There is no record")
	gone(one+"&topic=jobs&at=2", "still open")

	s.admin("topic", "create", "short", "--partitions", "1")
	s.produceJSON("short", `{"value":"first"}`)
	b.open(home + "/ui/records?topic=short")
	b.sees(".records", "first")
	link := eval[string](b, `document.querySelector(".records li a").href`)
	b.open(link)
	b.sees(".records", "first")
	s.admin("topic", "delete", "short", "--yes")
	s.admin("topic", "create", "short", "--partitions", "1")
	s.produceJSON("short", `{"value":"second"}`)
	gone(link, "created again")
	b.clean()
}

func showsAllHeaders(s *site, b *browser, home string) {
	headers := make(map[string]string)
	for i := range 40 {
		headers[fmt.Sprintf("h%02d", i)] = "x"
	}
	s.produceJSON("short", jsonText(fields{"value": "v", "headers": headers}))
	b.open(home + "/ui/records?topic=short")
	b.sees(".headers a", "and 24 more headers")
	b.click(".headers a")
	b.sees(".headers", "h39=x")
	b.clean()
}

func deletesKeyWhereItIs(s *site, b *browser, home string) {
	s.admin("topic", "create", "people", "--partitions", "4", "--config", "cleanup.policy=compact")
	for _, partition := range []string{"1", "3"} {
		if _, err := s.try("x\n", "produce", "people", "--key", "carol", "--partition", partition); err != nil {
			b.t.Fatal(err)
		}
	}
	b.open(home + "/ui/records?topic=people")
	b.fill("Produce", "key", "carol")
	b.click("dialog[open] [name=tombstone]")
	b.confirm()
	b.sees("dialog[open]", "Written to partition 1 at offset 1, and to partition 3 at offset 1.")
	b.typeInto(`document.querySelector("dialog[open] [name=key]")`, "carl")
	b.confirm()
	b.sees("dialog[open]", "No record has this key")
	b.press(escape)

	s.produceJSON("people", `{"key_base64":"AP8=","value":"x"}`)
	b.fill("Produce", "key", "0x00ff", "key_form", "bytes", "headers", "sig= abc ")
	b.click("dialog[open] [name=tombstone]")
	b.confirm()
	b.sees("dialog[open]", "Written")
	const tombstone = `"key_base64":"AP8=","value":null,"headers":[{"key":"sig","value":" abc "}]`
	if stored := s.admin("consume", "people", "--format", "json"); !strings.Contains(stored, tombstone) {
		b.t.Errorf("no tombstone for the binary key, with its header as typed:\n%s", stored)
	}

	b.size(360, 900, "light")
	b.open(home + "/ui/records?topic=people&from=start&header=" + wideName)
	b.sees(".status", "has the header")
	if over := eval[int](b, "document.documentElement.scrollWidth - document.documentElement.clientWidth"); over > 0 {
		b.t.Errorf("a long name makes a search %d pixels too wide", over)
	}
	b.size(1280, 900, "light")
	b.clean()
}

// timeFields finds what may take a time in the open dialog, or else in the page: a choice of a time, and a field
// whose type, name, example or title says so.
const timeFields = `[...(document.querySelector("dialog[open]") ?? document.querySelector("main")).querySelectorAll("input, select")].filter((e) => e.options
	? [...e.options].some((o) => /\b(time|date)\b/i.test(o.value + " " + o.text))
	: !e.closest(".place") && (/date|time|month|week/.test(e.type) || /(^|_)(at|time|timestamp|date|since|until|before|after)$/.test(e.name) ||
		/\d{4}-\d\d-\d\d|\d:\d\d|-\d+[mhd]\b/.test(e.placeholder) || /^(at|time|timestamp|date|when|since|until|before|after)\b/i.test(e.labels[0]?.textContent)))`

// readsEveryTimeField goes through all pages and dialogs. It fails for a time field that place.js has not made, and
// for one of place.js that it cannot find.
func readsEveryTimeField(b *browser, home string) {
	spy := "{" + readText(b.t, filepath.Join("testdata", "dialog_spy.js")) + "}"
	devtools(b, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: spy})
	b.open(home + "/ui/operations")
	tried := make(map[string]bool) // by the title of the choice, and the button that leads to it
	try := func(where string) {
		for i := range eval[int](b, timeFields+".length") {
			choice := fmt.Sprintf("%s[%d]", timeFields, i)
			name := where + ": " + eval[string](b, choice+`.labels[0]?.firstChild.textContent ?? ""`)
			if !tried[name] {
				tried[name] = true
				readsTime(b, name, choice)
			}
		}
	}
	for _, address := range b.crawl() {
		b.arriveAt(address)
		for _, opener := range eval[[]string](b, "Object.keys(spy.openers())") {
			eval[any](b, fmt.Sprintf("spy.openers()[%q]?.click()", opener))
			b.until("the dialog of "+opener, "spy.form() && spy.idle()", time.Minute)
			try(opener)
			eval[any](b, `document.querySelector("dialog[open]")?.close()`)
		}
		path, _, _ := strings.Cut(strings.TrimPrefix(address, home), "?")
		try(path)
	}
	if declared := declaredTimeFields(b.t); len(tried) < declared {
		b.t.Errorf("the source has %d time fields, and only these were found: %v", declared, tried)
	}
	b.clean()
}

// readsTime types into the field that belongs to a choice, and submits its form.
func readsTime(b *browser, name, choice string) {
	b.t.Log("time field", name)
	if !eval[bool](b, `Boolean(window.at = `+choice+`.closest(".field")?.nextElementSibling?.querySelector(".place input"))`) {
		b.t.Errorf("%s takes a time without placeFields", name)
		return
	}
	b.typeInto(choice, "time")
	shows := func(text, want string, refused bool) {
		b.t.Helper()
		b.typeInto("at", text)
		b.until(name+" to show "+want, fmt.Sprintf(`at.parentNode.nextElementSibling.textContent.includes(%q) && Boolean(at.ariaInvalid) === %t`, want, refused), 20*time.Second)
	}
	submit := func() {
		eval[any](b, `spy.endPause(), at.form.requestSubmit(), spy.lastRequest = performance.now()`)
		b.until("the form's requests", "spy.quiet()", time.Minute)
	}
	eval[any](b, `(window.sent = [], window.unwatched ??= fetch, window.fetch = (to, options) => (options?.body && sent.push(options.body), unwatched(to, options)))`)
	for _, row := range placeRows {
		if row.from == "time" && row.want.cause != "" {
			shows(row.text, row.want.cause, true)
		}
	}
	submit()
	if sent := eval[[]string](b, "sent"); len(sent) > 0 {
		b.t.Errorf("%s has sent %q for a time that is refused", name, sent)
	}
	shows("-1h", "+09:00 (Asia/Tokyo)", false)
	shows("2026-01-04T22:30:00Z", "2026-01-05 07:30:00 +09:00 (Asia/Tokyo)", false)
	shows("2026-01-05 7:30", "2026-01-05 07:30:00 +09:00 (Asia/Tokyo)", false)
	submit()
	b.until(name+" to send the instant", `sent.some((body) => body.includes("@2026-01-05T07:30:00+09:00"))`, 20*time.Second)
	if at := eval[string](b, `new URLSearchParams(location.search).get("at") ?? ""`); at != "" && at != "2026-01-05T07:30:00+09:00" {
		b.t.Errorf("%s has put %q into the address", name, at)
	}
}

func declaredTimeFields(t *testing.T) (n int) {
	files, err := filepath.Glob("../../internal/httpapi/dashboard/static/*.js")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		n += len(regexp.MustCompile(`[=,(\[] ?placeFields\(`).FindAllString(readText(t, file), -1))
	}
	if n == 0 {
		t.Fatal("the source declares no time field")
	}
	return n
}
