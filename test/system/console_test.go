//go:build system

package system

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/security"
	"github.com/chromedp/chromedp"

	"github.com/raftsman/raftsman/internal/testkit/testregistry"
)

// TestConsole uses every action on a secured cluster, and then looks as a user who may use none.
func TestConsole(t *testing.T) {
	s := newSite(t, 1)
	registry := testregistry.Start(t)
	s.up(1, "--bootstrap", "--secure", "--schema-registry", registry.URL)
	var lines strings.Builder
	for i := range 1_000_000 {
		fmt.Fprintf(&lines, "order-%d {\"order\":%[1]d,\"id\":9007199254740993,\"items\":[{\"sku\":\"a-%d\"}]}\n", i, i%97)
	}
	b, home := startBrowser(t), "https://"+s.HTTP[0]
	devtools(b, security.SetIgnoreCertificateErrors, security.SetIgnoreCertificateErrorsParams{Ignore: true})
	b.size(1280, 720, "light")
	b.logIn(s.adminProfile().User, s.adminProfile().Password)

	b.open(home + "/ui/topics")
	b.act("Create topic", "topic", "orders", "partitions", "4", "config", "retention.ms=3d")
	b.sees("main", "3d")
	b.act("Edit retention.ms", "value", "2w")
	b.sees("main", "14d")
	if _, err := s.try(lines.String(), "produce", "orders", "--key-separator", " ", "--compression", "lz4"); err != nil {
		t.Fatal(err)
	}
	searches(b, home)

	s.admin("group", "reset", "billing", "--topic", "orders", "--to", "end", "--execute")
	b.open(home + "/ui/group?name=billing")
	b.sees("main", "orders/3")
	b.act("Reset offsets")
	b.sees("dialog[open] .preview", "repeats")
	b.looks("reset")
	if !strings.Contains(s.admin("group", "list", "-o", "json"), `"lag": 0`) {
		t.Error("the preview has changed offsets")
	}
	b.confirm()
	b.sees("[data-fact=Lag]", "1,000,002")

	findsAvroRecords(s, b, home, registry)
	exportsRecords(s, b, home)
	producesWithSchema(s, b, home, registry)
	managesQuotas(b, home)
	resetsAndDeletes(s, b, home)
	sparesRecreatedTopic(s, b, home)
	managesAccess(b, home)
	b.open(home + "/ui/node?id=1")
	b.act("Drain")
	b.sees("main", "drain of node 1")
	b.clean()

	s.admin("acl", "create", "--allow", "User:viewer", "--topic", "*", "--group", "*", "--operation", "describe")
	isDenied(b, home)
	browsesOneTopic(s, b, home)
	s.until("the audit log", func() error {
		log := readText(t, s.data(1, "audit.log"))
		for _, want := range []string{"CreateTopics", "IncrementalAlterConfigs", "dashboard/produce", "dashboard/reset-group", "dashboard/drain", "dashboard/logout", "AlterUserSCRAM", "DeleteACLs", "User:viewer"} {
			if !strings.Contains(strings.ToLower(log), strings.ToLower(want)) {
				return fmt.Errorf("no %s in\n%s", want, log)
			}
		}
		if strings.Contains(log, viewerPassword) {
			t.Error("the audit log has a password")
		}
		return nil
	})
}

const viewerPassword = "only-looking"

func searches(b *browser, home string) {
	b.open(home + "/ui/records?topic=orders")
	b.press("/")
	b.press("order-765432" + enter)
	took := b.until("the search to end", `document.querySelector(".status")?.dataset.end === "complete"`, time.Minute)
	b.t.Logf("a million records were searched in %v", took)
	b.sees(".status", "1 match in 1,000,000 records")
	b.run(chromedp.Click(chromedp.CSS(".json summary")))
	b.sees(".json .leaf:nth-of-type(2)", `"id": 9007199254740993`)
	b.looks("search")

	b.open(home + "/ui/records?topic=orders&from=time&at=-1h")
	b.sees(".status", "100 matches")
	b.sees(".status button", "Continue")
	b.run(chromedp.Click(chromedp.CSS(".status button")))
	b.until("the next hundred", `new Set([...document.querySelectorAll(".records li")].map((li) => li.dataset.key)).size === 200`, 20*time.Second)
	b.looks("browse")

	for i := range 20 { // more than a node runs at once: each ends with its page
		b.open(fmt.Sprintf("%s/ui/records?topic=orders&from=end&page=%d", home, i))
		b.sees(".status", "Following")
	}
	for _, value := range []string{"\x00\x01binary", "evil\u202etxt.exe"} {
		b.act("Produce", "key", value, "value", value)
		b.sees("dialog[open]", "Written to partition")
		b.looks("produce")
		b.press(escape)
	}
	b.sees(".records", "00 01 62 69")
	b.sees(".records", "evil<U+202E>txt.exe")
	b.looks("follow")
}

func managesAccess(b *browser, home string) {
	b.open(home + "/ui/access")
	for _, user := range []string{"viewer", "leaver"} {
		b.act("Create user", "user", user, "password", viewerPassword, "password_again", viewerPassword)
		b.sees("main", user)
		b.act("Create ACL", "principal", "User:"+user, "operation", "describe", "resource_type", "cluster")
		b.sees("main", "User:"+user)
	}
	b.looks("access")
	b.act("Delete: allow User:leaver")
	b.until("the ACL to go", `!document.querySelector("main").textContent.includes("User:leaver")`, 20*time.Second)
	b.act("Delete user leaver")
	b.until("the user to go", `!document.querySelector("main").textContent.includes("leaver")`, 20*time.Second)
}

func isDenied(b *browser, home string) {
	b.logIn("viewer", viewerPassword)
	for page, shows := range map[string]string{
		"group?name=billing": "orders/3", "topics": "orders", "topic?name=orders": "need the permission", "node?id=1": "orders/3", "access": "User:viewer", "quotas": "No permission",
	} {
		b.open(home + "/ui/" + page)
		b.sees("main", shows)
		b.messages(1)
		if buttons := eval[[]string](b, `[...document.querySelectorAll("[data-action], a.button")].map((e) => e.textContent)`); len(buttons) > 0 {
			b.t.Errorf("%s offers %q", page, buttons)
		}
	}
	b.clean()

	b.open(home + "/ui/records?topic=orders")
	b.sees(".status", "lacks the permission read")
	b.messages(4)
	if n := eval[int](b, `performance.getEntriesByType("resource").filter((r) => r.responseStatus === 403).length`); n != 1 {
		b.t.Errorf("%d requests were refused", n)
	}
	b.looks("denied")
	b.open(home + "/ui/records?topic=orders&key=order-1")
	b.sees(".problem:not(:empty)", "lacks the permission read")
	b.clean("403")
}

func (b *browser) logIn(user, password string) {
	headers := network.Headers{"Authorization": "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))}
	devtools(b, network.SetExtraHTTPHeaders, network.SetExtraHTTPHeadersParams{Headers: headers})
}

func (b *browser) sees(selector, text string) {
	b.t.Helper()
	b.until(text, fmt.Sprintf("document.querySelector(%q)?.textContent.includes(%q)", selector, text), time.Minute)
}

// act is fill and then confirm.
func (b *browser) act(name string, fields ...string) {
	b.t.Helper()
	b.fill(name, fields...)
	b.confirm()
}

// fill opens an action's dialog by keyboard, and fills in pairs of a field and its value.
func (b *browser) fill(name string, fields ...string) {
	b.t.Helper()
	button := fmt.Sprintf(`[...document.querySelectorAll("button[data-action]")].find((e) => (e.ariaLabel || e.textContent).startsWith(%q))`, name)
	b.until(name, button+` && !document.querySelector("dialog[open]")`, 20*time.Second)
	eval[any](b, button+".focus()")
	b.press(enter)
	b.until("the dialog", `document.querySelector("dialog[open] form:not([aria-busy])")`, 20*time.Second)
	for i := 0; i < len(fields); i += 2 {
		eval[any](b, fmt.Sprintf(`Object.assign(document.querySelector("dialog[open] [name=%s]"), {value: %q}).dispatchEvent(new Event("change"))`, fields[i], fields[i+1]))
	}
}

// confirm presses the dialog's button, once that accepts it.
func (b *browser) confirm() {
	b.t.Helper()
	b.until("the dialog's button", `document.querySelector("dialog[open] [type=submit]:not([aria-disabled])")`, 20*time.Second)
	eval[any](b, `document.querySelector("dialog[open] [type=submit]").focus()`)
	b.press(enter)
}
