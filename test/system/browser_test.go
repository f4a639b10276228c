//go:build system

package system

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// browser is one tab of a headless Chromium.
type browser struct {
	t     *testing.T
	ctx   context.Context
	shots string // the directory that screenshots go to; "" for none

	mu       sync.Mutex
	problems []string // what the console said that is no good
}

// startBrowser starts Debian's chromium-headless-shell with an empty profile.
// It saves screenshots if RAFTSMAN_SCREENSHOTS names a directory.
func startBrowser(t *testing.T) *browser {
	t.Helper()
	alloc, freed := chromedp.NewExecAllocator(context.WithoutCancel(t.Context()), chromedp.ExecPath("chromium-headless-shell"), chromedp.NoSandbox,
		chromedp.NoFirstRun, chromedp.UserDataDir(t.TempDir()), chromedp.Flag("disable-gpu", true), chromedp.Flag("hide-scrollbars", false),
		chromedp.Flag("disable-dev-shm-usage", true))
	ctx, cancel := chromedp.NewContext(alloc, chromedp.WithErrorf(func(string, ...any) {})) // it knows fewer events than the browser has
	b := &browser{t: t, ctx: ctx, shots: os.Getenv("RAFTSMAN_SCREENSHOTS")}
	t.Cleanup(func() {
		if err := chromedp.Cancel(ctx); err != nil && !errors.Is(err, context.Canceled) {
			t.Errorf("end the browser: %v", err)
		}
		cancel()
		freed()
	})
	b.listen(func(event any) {
		switch e := event.(type) {
		case *runtime.EventExceptionThrown:
			b.problem("exception: " + (&chromedp.ExceptionError{ExceptionDetails: e.ExceptionDetails}).Error())
		case *runtime.EventConsoleAPICalled:
			if e.Type == runtime.ConsoleAPICalledTypeError || e.Type == runtime.ConsoleAPICalledTypeWarning || e.Type == runtime.ConsoleAPICalledTypeAssert {
				var words []string
				for _, a := range e.Args {
					words = append(words, string(a.Value)+a.Description)
				}
				b.problem("console: " + strings.Join(words, " "))
			}
		case *log.EventEntryAdded:
			if e.Entry.Level == log.EntryLevelError || e.Entry.Level == log.EntryLevelWarning {
				b.problem(fmt.Sprintf("log: %s: %s %s", e.Entry.Source, e.Entry.Text, e.Entry.URL))
			}
		case *page.EventJavascriptDialogOpening:
			b.problem("a dialog says " + e.Message)
		}
	})
	return b
}

func (b *browser) problem(text string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.problems = append(b.problems, text)
}

// clean fails the test if the console has said something since the last time, but
// for what is expected.
func (b *browser) clean(expected ...string) {
	b.t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, p := range b.problems {
		if !slices.ContainsFunc(expected, func(e string) bool { return strings.Contains(p, e) }) {
			b.t.Errorf("the console: %s", p)
		}
	}
	b.problems = nil
}

// listen calls a function for each event of the tab. The first call starts the browser.
func (b *browser) listen(f func(event any)) {
	b.t.Helper()
	if err := chromedp.Listen(b.ctx, f); err != nil {
		b.t.Fatalf("the browser: %v", err)
	}
}

func (b *browser) run(actions ...chromedp.Action[chromedp.Void]) {
	b.t.Helper()
	result(b, chromedp.Steps(actions...))
}

// result runs an action and returns its value.
func result[T any](b *browser, action chromedp.Action[T]) T {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, time.Minute)
	defer cancel()
	v, err := chromedp.Run(ctx, action)
	if err != nil {
		b.t.Fatalf("the browser: %v", err)
	}
	return v
}

// devtools sends a command of the DevTools protocol and returns its result.
func devtools[P, R any](b *browser, command cdp.Command[P, R], params P) R {
	b.t.Helper()
	return result(b, func(ctx context.Context, tab *chromedp.Target) (R, error) {
		return cdp.Call(ctx, tab, command, params)
	})
}

// eval returns what an expression is, as JSON makes it.
func eval[T any](b *browser, expression string) (v T) {
	b.t.Helper()
	text := result(b, chromedp.Evaluate[string]("JSON.stringify("+expression+") ?? 'null'"))
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		b.t.Fatalf("%s is %s: %v", expression, text, err)
	}
	return v
}

// until waits for an expression to become true, and says for how long.
func (b *browser) until(what, expression string, limit time.Duration) time.Duration {
	b.t.Helper()
	began := time.Now()
	ctx, cancel := context.WithTimeout(b.ctx, limit)
	defer cancel()
	if _, err := chromedp.Run(ctx, chromedp.Poll[bool]("Promise.resolve("+expression+").then(Boolean)", chromedp.WithPollingInterval(20*time.Millisecond), chromedp.WithPollingTimeout(0))); err != nil {
		b.shoot("failed")
		b.clean() // the console may name the cause
		b.t.Fatalf("waited %v for %s: %v; the page says\n%s", limit, what, err, eval[string](b, "document.body.innerText.slice(0, 3000)"))
	}
	return time.Since(began)
}

// open goes to a page and waits until it shows what the node says.
func (b *browser) open(url string) {
	b.t.Helper()
	b.run(chromedp.Navigate(url))
	b.until("the page to be live", live, time.Minute)
}

const live = `document.documentElement.dataset.link === "live" && document.querySelector("main h1")`

// size sets the window and whether it prefers dark or light.
func (b *browser) size(width, height int64, scheme string) {
	b.t.Helper()
	b.run(chromedp.EmulateViewport(width, height))
	devtools(b, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}})
}

// accessible fails on axe-core's serious violations, if RAFTSMAN_AXE names its axe.min.js.
func (b *browser) accessible(name string) {
	b.t.Helper()
	path := os.Getenv("RAFTSMAN_AXE")
	if path == "" {
		return
	}
	if !eval[bool](b, `"axe" in window`) {
		b.run(chromedp.Evaluate[chromedp.Void](readText(b.t, path)))
	}
	found := result(b, chromedp.Evaluate[[]string](`axe.run({resultTypes: ["violations"]}).then((r) => r.violations.filter((v) => ["serious", "critical"].includes(v.impact))
		.map((v) => v.id + ": " + v.nodes.slice(0, 3).map((n) => n.html.slice(0, 200) + " " + n.failureSummary)))`, chromedp.EvalAwaitPromise))
	for _, violation := range found {
		b.t.Errorf("%s: %s", name, violation)
	}
}

// shoot keeps the page, up to a height of some screens.
func (b *browser) shoot(name string) {
	b.t.Helper()
	if b.shots == "" {
		return
	}
	eval[any](b, "scrollTo(0, 0)")
	size := eval[[2]float64](b, `[innerWidth, document.querySelector("dialog[open]") ? innerHeight : Math.min(document.documentElement.scrollHeight, 2600)]`)
	clip := &page.Viewport{Width: size[0], Height: size[1], Scale: 1}
	png := devtools(b, page.CaptureScreenshot, page.CaptureScreenshotParams{CaptureBeyondViewport: new(true), Clip: clip}).Data
	if err := os.WriteFile(filepath.Join(b.shots, name+".png"), png, 0o644); err != nil {
		b.t.Fatal(err)
	}
}

// press types keys.
func (b *browser) press(keys string) {
	b.t.Helper()
	for _, r := range keys {
		// As a keyboard does it: a page that takes the key gets no text of it.
		down, text := *kb.Encode(r)[0], ""
		for _, e := range kb.Encode(r) {
			if e.Type == input.DispatchKeyEventTypeChar {
				text = e.Text
			}
		}
		up := down
		up.Type = input.DispatchKeyEventTypeKeyUp
		down.Type = input.DispatchKeyEventTypeKeyDown
		down.Text, down.UnmodifiedText = text, text
		devtools(b, input.DispatchKeyEvent, down)
		devtools(b, input.DispatchKeyEvent, up)
	}
}

const enter, tab, escape = kb.Enter, kb.Tab, kb.Escape

// looks checks the page in both widths and both schemes, and keeps a screenshot of each.
func (b *browser) looks(page string) {
	b.t.Helper()
	t := b.t
	for _, width := range []int64{1360, 390} {
		for _, scheme := range []string{"light", "dark"} {
			b.size(width, 900, scheme)
			name := fmt.Sprintf("%s-%d-%s", page, width, scheme)
			b.shoot(name)
			if over := eval[int](b, "document.documentElement.scrollWidth - document.documentElement.clientWidth"); over > 0 {
				t.Errorf("%s: %d pixels too wide: %s", name, over, eval[string](b, tooWide))
			}
			if dark := eval[bool](b, `getComputedStyle(document.documentElement).backgroundColor === "rgb(15, 18, 21)"`); dark != (scheme == "dark") {
				t.Errorf("%s is not %s", name, scheme)
			}
			b.accessible(name)
		}
	}
	b.size(1280, 900, "light")
}
