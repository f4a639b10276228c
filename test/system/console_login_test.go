//go:build system

package system

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/security"
	"github.com/chromedp/chromedp"

	"github.com/raftsman/raftsman/internal/client/profile"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// anyBrowser is the little that a test needs to run in both Chromium and Firefox. Both methods may fail while a page
// loads, or after a node has refused it.
type anyBrowser interface {
	navigate(address string) error
	// text returns the value of an expression as a string.
	text(expression string) (string, error)
}

func (b *browser) navigate(address string) error {
	ctx, cancel := context.WithTimeout(b.ctx, time.Minute)
	defer cancel()
	_, err := chromedp.Run(ctx, chromedp.Evaluate[chromedp.Void](fmt.Sprintf("void (document.body.replaceChildren(), location.href = %q)", address)))
	return err
}

func (b *browser) text(expression string) (string, error) {
	ctx, cancel := context.WithTimeout(b.ctx, 10*time.Second)
	defer cancel()
	return chromedp.Run(ctx, chromedp.Evaluate[string]("String("+expression+")"))
}

// user is somebody at a browser.
type user struct {
	t *testing.T
	anyBrowser
}

// sees waits until the text of an expression contains one of some words.
func (u user) sees(expression string, anyOf ...string) {
	u.t.Helper()
	testwait.Wait{Limit: time.Minute, Costly: true}.For(u.t, fmt.Sprintf("%s to have %q", expression, anyOf), func() error {
		got, err := u.text(expression)
		for _, want := range anyOf {
			if err == nil && strings.Contains(got, want) {
				return nil
			}
		}
		return fmt.Errorf("it is %.1000q, %v", got, err)
	})
}

func (u user) does(expression string) {
	u.t.Helper()
	if _, err := u.text(expression); err != nil {
		u.t.Fatalf("%s: %v", expression, err)
	}
}

const (
	pageText = "document.body.innerText"
	// refusedText is what a node says to a browser without a password, and chromiumRefusal what Chromium makes of it.
	refusedText     = "no credentials"
	chromiumRefusal = "chrome-error:"
)

func (u user) opens(address string) {
	u.t.Helper()
	if err := u.navigate(address); err != nil {
		u.t.Fatalf("open %s: %v", address, err)
	}
}

// logsIn has the password in the address, from where a browser keeps it as it keeps one from its prompt.
func (u user) logsIn(name, node, page string) {
	u.t.Helper()
	u.opens("https://" + name + ":" + viewerPassword + "@" + node + "/" + page)
	u.sees(pageText, "Logged in as User:"+name)
}

func (u user) isLoggedOut() {
	u.t.Helper()
	u.sees("location.protocol + "+pageText, "You are logged out", refusedText, chromiumRefusal)
}

func TestConsoleLogin(t *testing.T) {
	b := startBrowser(t)
	devtools(b, security.SetIgnoreCertificateErrors, security.SetIgnoreCertificateErrorsParams{Ignore: true})
	checkLogins(startLoginSite(newSite(t, 2)), user{t, b})
}

// startLoginSite starts two nodes. The users reader and leaver may read the topic open. reader may also describe the
// group mine, which reads a hidden topic too, and leaver the cluster.
func startLoginSite(s *site) *site {
	s.up(1, "--bootstrap", "--secure")
	s.up(2, s.joining(1)...)
	for topic, records := range map[string]int{"open": 3, "hidden": 40} {
		s.admin("topic", "create", topic, "--partitions", "1")
		s.produceJSON(topic, strings.Repeat(`{"value":"v"}`+"\n", records))
		s.admin("group", "reset", "mine", "--topic", topic, "--to", "start", "--execute", "--create")
	}
	for _, name := range []string{"reader", "leaver"} {
		if _, err := s.try(viewerPassword, "user", "create", name, "--password-stdin"); err != nil {
			s.t.Fatal(err)
		}
		s.admin("acl", "create", "--allow", "User:"+name, "--topic", "open", "--operation", "read")
	}
	s.admin("acl", "create", "--allow", "User:reader", "--group", "mine", "--operation", "read")
	s.admin("acl", "create", "--allow", "User:leaver", "--cluster", "--operation", "describe")
	return s
}

func checkLogins(s *site, u user) {
	first, second := s.HTTP[0], s.HTTP[1]
	u.logsIn("reader", second, "")
	u.logsIn("reader", first, "ui/groups")
	u.sees(`"lag " + document.querySelector("[data-key=mine] [data-title=Lag]")?.textContent + "."`, "lag 3.")
	u.does(`document.querySelector("[data-key=mine] a").click()`)
	u.sees(pageText, "open/0")
	u.does(`document.querySelector("#logout").click()`)
	u.sees(pageText, "You are logged out")

	for range 2 { // the page that had the password in its address, and the other node's
		u.does("(document.body.replaceChildren(), setTimeout(() => history.back()))")
		u.isLoggedOut()
	}
	for _, node := range []string{second, first} {
		u.opens("https://" + node + "/ui/topics")
		u.isLoggedOut()
		u.opens("https://" + node + "/whoami")
		u.sees("location.protocol + "+pageText, refusedText, chromiumRefusal)
	}

	// A later login holds, until the user logs out at another node.
	u.logsIn("reader", second, "")
	reader := s.adminProfile()
	reader.User = "reader"
	reader.Password = viewerPassword
	logOutAs(s.t, reader, first)
	u.sees(pageText, "You are logged out")
	u.does("(document.body.replaceChildren(), setTimeout(() => location.reload()))")
	u.isLoggedOut()

	// A logout ends no login that begins after it, and a wrong password begins none.
	for _, password := range []string{viewerPassword, "wrong"} {
		u.logsIn("reader", second, "")
		u.opens("https://" + second + "/whoami") // a page that does not notice a logout
		u.sees(pageText, "User:reader")
		logOutAs(s.t, reader, second)
		u.opens("https://reader:" + password + "@" + second + "/")
		if password == viewerPassword {
			u.sees(pageText, "Logged in as User:reader")
		} else {
			u.sees("location.protocol + "+pageText, "You are logged out", "invalid user name or password", chromiumRefusal)
		}
	}

	u.logsIn("leaver", first, "")
	s.admin("user", "delete", "leaver", "--yes")
	u.sees(pageText, "User:leaver was deleted")
}

func logOutAs(t *testing.T, p profile.Profile, node string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+node+"/api/dashboard/logout", strings.NewReader("{}"))
	expect.NoError(t, err)
	request.SetBasicAuth(p.User, p.Password)
	request.Header.Set("Content-Type", "application/json")
	response, err := (&http.Transport{TLSClientConfig: tlsOf(t, p), DisableKeepAlives: true}).RoundTrip(request)
	expect.NoError(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	expect.That(string(body), err).Is(t, "{}", nil)
}
