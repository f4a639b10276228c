//go:build system && firefox

package system

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/harness"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// firefox is one tab of a headless Firefox, driven by its Marionette protocol: JSON, each with its length and a colon
// before it. It dismisses every prompt for a password.
type firefox struct {
	conn net.Conn
	in   *bufio.Reader
	sent int
}

// firefoxPreferences keep the browser from contacting any host by name, and show JSON as text.
const firefoxPreferences = `user_pref("marionette.port", %d);
user_pref("network.dns.disabled", true);
user_pref("network.proxy.type", 0);
user_pref("devtools.jsonview.enabled", false);
`

// startFirefox starts Debian's firefox-esr with an empty profile, in a time zone.
func startFirefox(t *testing.T, zone string) *firefox {
	t.Helper()
	processes := harness.NewProcesses(t)
	port := harness.Ports(t, 1)[0]
	profile := t.TempDir()
	writeText(t, filepath.Join(profile, "user.js"), fmt.Sprintf(firefoxPreferences, port))
	processes.Env = child.Environ("TZ="+zone, "HOME="+profile)
	processes.Spawn("firefox", "firefox-esr", "--headless", "--marionette", "--no-remote", "--profile", profile)
	f := new(firefox)
	testwait.Within(2*time.Minute).For(t, "Firefox", func() (err error) {
		f.conn, err = net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
		return err
	})
	t.Cleanup(func() {
		_ = f.call("Marionette:Quit", map[string]any{}, new(any)) // otherwise it is killed
		f.conn.Close()
	})
	f.in = bufio.NewReader(f.conn)
	expect.NoError(t, f.receive(new(any))) // its greeting
	capabilities := map[string]any{"acceptInsecureCerts": true, "pageLoadStrategy": "none", "unhandledPromptBehavior": "dismiss"}
	expect.NoError(t, f.call("WebDriver:NewSession", capabilities, new(any)))
	return f
}

func (f *firefox) receive(into any) error {
	var length int
	if _, err := fmt.Fscanf(f.in, "%d:", &length); err != nil {
		return err
	}
	return json.NewDecoder(io.LimitReader(f.in, int64(length))).Decode(into)
}

func (f *firefox) call(command string, parameters map[string]any, result any) error {
	f.sent++
	request, err := json.Marshal([]any{0, f.sent, command, parameters})
	if err != nil {
		return err
	}
	if err := f.conn.SetDeadline(time.Now().Add(2 * time.Minute)); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(f.conn, "%d:%s", len(request), request); err != nil {
		return err
	}
	var failure struct{ Error, Message string }
	if err := f.receive(&[]any{new(int), new(int), &failure, result}); err != nil {
		return err
	}
	if failure.Error != "" {
		return fmt.Errorf("%s: %s: %s", command, failure.Error, failure.Message)
	}
	return nil
}

func (f *firefox) navigate(address string) error {
	_, _ = f.text("document.body.replaceChildren()") // so that no wait sees the page before; an error page has no script
	return f.call("WebDriver:Navigate", map[string]any{"url": address}, new(any))
}

func (f *firefox) text(expression string) (string, error) {
	var result struct{ Value string }
	err := f.call("WebDriver:ExecuteScript", map[string]any{"script": "return String(" + expression + ")", "args": []any{}}, &result)
	return result.Value, err
}
