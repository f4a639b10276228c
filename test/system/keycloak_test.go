//go:build system && keycloak

package system

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/fetch"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/security"
	"github.com/chromedp/chromedp"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/raftsman/raftsman/internal/testkit/child"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/harness"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// realm is set up as docs/operations/identity-providers.md says. Its arguments are the redirect URIs.
const realm = `{"realm":"company","enabled":true,"accessTokenLifespan":600,"groups":[{"name":"billing"},{"name":"shipping"}],
"users":[{"username":"alice","enabled":true,"email":"alice@example.com","firstName":"A","lastName":"A","groups":["/billing"],"credentials":[{"type":"password","value":"alice-password"}]}],
"clients":[{"clientId":"raftsman","secret":"client-secret","redirectUris":[%q,%q],"attributes":{"pkce.code.challenge.method":"S256"},"protocolMappers":[
{"name":"groups","protocol":"openid-connect","protocolMapper":"oidc-group-membership-mapper","config":{"claim.name":"groups","full.path":"false","access.token.claim":"true"}},
{"name":"audience","protocol":"openid-connect","protocolMapper":"oidc-audience-mapper","config":{"included.custom.audience":"kafka","access.token.claim":"true"}}]},
{"clientId":"billing","secret":"billing-secret","serviceAccountsEnabled":true,"protocolMappers":[
{"name":"groups","protocol":"openid-connect","protocolMapper":"oidc-group-membership-mapper","config":{"claim.name":"groups","full.path":"false","access.token.claim":"true"}},
{"name":"audience","protocol":"openid-connect","protocolMapper":"oidc-audience-mapper","config":{"included.custom.audience":"kafka","access.token.claim":"true"}}]},
{"clientId":"brief","publicClient":true,"redirectUris":[%[1]q],"attributes":{"access.token.lifespan":"8"},"protocolMappers":[
{"name":"audience","protocol":"openid-connect","protocolMapper":"oidc-audience-mapper","config":{"included.custom.audience":"brief","access.token.claim":"true"}}]}]}`

// TestKeycloak logs in to the console of a node, and to that of a gateway below a proxy's path prefix.
func TestKeycloak(t *testing.T) {
	s := newSite(t, 4)
	gateway := &url.URL{Scheme: "https", Host: s.HTTP[3]}
	direct, proxied := "https://"+s.HTTP[2]+"/", startProxy(t, gateway)
	issuer := startKeycloak(t, fmt.Sprintf(realm, direct+"ui/callback", proxied+"ui/callback"))
	tokens := []string{
		"--oauth-issuer", issuer, "--oauth-jwks-url", issuer + "/protocol/openid-connect/certs", "--oauth-claim", "preferred_username", "--oauth-groups-claim", "groups",
		"--oauth-trust-missing-groups",
	}
	flags := append([]string{
		"--oauth-audience", "kafka", "--oauth-console-client-id", "raftsman", "--oauth-console-secret-file", writeText(t, filepath.Join(s.Dir, "secret"), "client-secret\n"),
	}, tokens...)
	s.up(1, append(flags, "--bootstrap", "--secure")...)
	s.up(2, s.joining(1, flags...)...)
	s.up(3, s.joining(1, flags...)...)
	edge := filepath.Join(s.Dir, "edge")
	s.admin("security", "certificate", "edge", "--gateway", "--hosts", "127.0.0.1", "--dir", edge)
	s.serve[3] = []string{
		harness.Binary(t, "raftsman"), "gateway", "--nodes", s.Kafka[0], "--http-nodes", s.HTTP[0], "--addr", s.Kafka[3], "--http-addr", s.HTTP[3],
		"--tls-cert", edge + "/cert.pem", "--tls-key", edge + "/cert.pem", "--tls-ca", edge + "/ca.pem",
	}
	s.up(4)
	for group, topic := range map[string]string{"billing": "invoices", "shipping": "parcels"} {
		s.admin("topic", "create", topic, "--replication-factor", "3")
		s.admin("acl", "create", "--allow", "Group:"+group, "--topic", topic, "--operation", "read", "--operation", "write")
	}
	s.awaitMembers(s.adminEtcdctl, "https", 1, 2, 3)

	b := startBrowser(t)
	devtools(b, security.SetIgnoreCertificateErrors, security.SetIgnoreCertificateErrorsParams{Ignore: true})
	b.size(1280, 720, "light")
	callback := watchCallbacks(b)
	b.run(chromedp.Navigate(proxied + "ui/records?topic=invoices"))
	b.sees("main h1", "Log in")
	b.looks("login")
	b.run(chromedp.Click("#sign-on"), chromedp.SendKeys("#username", "alice"), chromedp.SendKeys("#password", "alice-password"+enter), chromedp.WaitVisible("#logout"))
	b.sees("main h1", "invoices")
	b.act("Produce", "value", "first")
	b.sees(".records", "first")
	b.press(escape + "3")
	b.sees("[data-key=invoices]", "invoices")
	b.sees("#foot", "User:alice")
	if text := eval[string](b, "location.href + document.cookie + document.body.innerText"); !strings.HasPrefix(text, proxied+"ui/topics") || strings.Contains(text, "parcels") || strings.Contains(text, "__Secure") {
		t.Errorf("the page has %s", text)
	}
	b.clean("/api/dashboard/session")
	logsInAsService(t, s, issuer)

	b.run(chromedp.Navigate(callback()))
	b.sees(".problem", "did not begin this login")
	b.run(chromedp.Navigate(direct+"ui/topics"), chromedp.Click("#sign-on"), chromedp.WaitVisible("#logout")) // Keycloak still knows the user
	b.sees("[data-key=invoices]", "invoices")
	s.Node(3).Kill()
	b.sees("#banner", "No connection to node 3")
	for _, home := range []string{"https://" + s.HTTP[0] + "/", proxied} {
		b.open(home + "ui/records?topic=invoices")
		b.sees(".records", "first")
	}

	stolen := slices.DeleteFunc(b.cookies(proxied), func(c *http.Cookie) bool { return !strings.HasSuffix(c.Name, "-login-0") })
	b.run(chromedp.Click("#logout"))
	b.sees("main h1", "You are logged out")
	b.looks("logged-out")
	s.until("the nodes to refuse the token", func() error {
		for _, addr := range []string{s.HTTP[0], s.HTTP[1], s.HTTP[3]} {
			if said := getWithCookies(t, "https://"+addr+"/whoami", stolen[:1]); !strings.Contains(said, "has logged out") {
				return fmt.Errorf("%s says %s", addr, said)
			}
		}
		return nil
	})
	b.run(chromedp.Click(`a[href*="logout"]`), chromedp.WaitVisible("#kc-info-message"))
	b.sees("#kc-info-message", "You are logged out")

	// This client is public, and its tokens expire soon.
	devtools(b, network.ClearBrowserCookies, cdp.Empty{})
	s.up(3, append(tokens, "--oauth-audience", "brief", "--oauth-console-client-id", "brief")...)
	b.run(chromedp.Navigate(direct), chromedp.Click("#sign-on"), chromedp.SendKeys("#username", "alice"), chromedp.SendKeys("#password", "alice-password"+enter), chromedp.WaitVisible("#logout"))
	b.sees("main h1", "Your login has ended")

	logsInWithPassword(b, proxied, s.adminProfile().User, s.adminProfile().Password)
	if log := readText(t, s.data(1, "audit.log")) + readText(t, s.data(2, "audit.log")); !strings.Contains(log, `"principal":"User:alice","host":"127.0.0.1","entry":"http-gateway","mechanism":"OAUTHBEARER"`) {
		t.Errorf("the audit log has\n%s", log)
	}
}

// logsInAsService writes to a topic with a token of the client credentials grant, in spite of a group's deny.
func logsInAsService(t *testing.T, s *site, issuer string) {
	client := clientcredentials.Config{ClientID: "billing", ClientSecret: "billing-secret", TokenURL: issuer + "/protocol/openid-connect/token"}
	token, err := client.Token(t.Context())
	expect.NoError(t, err)
	report, err := s.try(token.AccessToken, "security", "check-token")
	if err != nil || !strings.HasPrefix(report, "principal: User:service-account-billing\ngroups: none\n") {
		t.Errorf("check-token says %s, %v", report, err)
	}
	s.admin("acl", "create", "--allow", "User:service-account-billing", "--topic", "parcels", "--operation", "write")
	s.admin("acl", "create", "--deny", "Group:interns", "--topic", "parcels", "--operation", "all")
	tokenFile := writeText(t, filepath.Join(s.Dir, "token"), token.AccessToken)
	settings := fmt.Sprintf("ca: %s\ntoken-file: %s\n", s.adminProfile().CA, tokenFile)
	file := writeText(t, filepath.Join(s.Dir, "service.yaml"), settings)
	s.until("the service to write", func() error {
		_, err := s.try("paid\n", "produce", "parcels", "--profile-file", file, "--brokers", s.Kafka[0])
		return err
	})
}

// logsInWithPassword answers the browser's prompt, which must appear once.
func logsInWithPassword(b *browser, home, user, password string) {
	var prompts []string
	var answers sync.WaitGroup
	var mu sync.Mutex
	b.listen(func(event any) { // an answer fails if the page has cancelled the request
		switch e := event.(type) {
		case *fetch.EventRequestPaused:
			answers.Go(func() {
				_, _ = chromedp.Call(b.ctx, fetch.ContinueRequest, fetch.ContinueRequestParams{RequestID: e.RequestID})
			})
		case *fetch.EventAuthRequired:
			mu.Lock()
			defer mu.Unlock()
			prompts = append(prompts, e.Request.URL)
			login := &fetch.AuthChallengeResponse{Response: fetch.AuthChallengeResponseResponseProvideCredentials, Username: user, Password: password}
			answers.Go(func() {
				_, _ = chromedp.Call(b.ctx, fetch.ContinueWithAuth, fetch.ContinueWithAuthParams{RequestID: e.RequestID, AuthChallengeResponse: login})
			})
		}
	})
	devtools(b, fetch.Enable, fetch.EnableParams{HandleAuthRequests: new(true)})
	b.run(chromedp.Navigate(home), chromedp.Click(`a[href$="?password"]`), chromedp.WaitVisible("#logout"))
	b.problems = nil
	for _, page := range []string{"", "topics", "mirrors", "schemas", "transactions"} {
		b.open(home + "ui/" + page)
		b.sees("#foot", "User:"+user)
	}
	b.clean()
	b.run(chromedp.Click("#logout"))
	b.sees("main h1", "You are logged out")
	b.run(chromedp.Navigate(home), chromedp.WaitVisible("#sign-on"))
	devtools(b, fetch.Disable, cdp.Empty{})
	answers.Wait()
	if len(prompts) != 1 {
		b.t.Errorf("the browser asked for a password at %q", prompts)
	}
}

// watchCallbacks returns a function for the last URL that the provider sent the browser back to.
func watchCallbacks(b *browser) func() string {
	var last string
	b.listen(func(event any) {
		if e, ok := event.(*network.EventRequestWillBeSent); ok && strings.Contains(e.Request.URL, "/ui/callback?") {
			b.mu.Lock()
			defer b.mu.Unlock()
			last = e.Request.URL
		}
	})
	return func() string {
		b.mu.Lock()
		defer b.mu.Unlock()
		return last
	}
}

// cookies returns the console's cookies for a URL, those with the longest path first.
func (b *browser) cookies(at string) (all []*http.Cookie) {
	found := devtools(b, network.GetCookies, network.GetCookiesParams{URLs: []string{at}}).Cookies
	slices.SortFunc(found, func(a, b *network.Cookie) int { return len(b.Path) - len(a.Path) })
	for _, c := range found {
		all = append(all, &http.Cookie{Name: c.Name, Value: c.Value})
	}
	return all
}

// anyCertificate is for the nodes that this test has started.
var anyCertificate = &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}

func getWithCookies(t *testing.T, at string, cookies []*http.Cookie) string {
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, at, nil)
	expect.NoError(t, err)
	for _, c := range cookies {
		req.AddCookie(c)
	}
	resp, err := anyCertificate.RoundTrip(req)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	expect.NoError(t, err)
	return string(body)
}

// startProxy serves a console below a path prefix, and nothing else. It returns the console's URL.
func startProxy(t *testing.T, to *url.URL) string {
	proxy := httputil.NewSingleHostReverseProxy(to)
	proxy.Transport, proxy.ErrorLog = anyCertificate, log.New(io.Discard, "", 0)
	server := httptest.NewUnstartedServer(http.StripPrefix("/tools/kafka", proxy))
	server.Config.ErrorLog = proxy.ErrorLog
	server.StartTLS()
	t.Cleanup(func() { server.CloseClientConnections(); server.Close() })
	return server.URL + "/tools/kafka/"
}

// startKeycloak returns the issuer of a realm. Its host name makes it another site than the console.
func startKeycloak(t *testing.T, realm string) string {
	program, dir, port := strings.TrimSpace(mustRun(t, 10*time.Minute, "../install-keycloak.sh")), t.TempDir(), fmt.Sprint(harness.Ports(t, 1)[0])
	file := filepath.Join(filepath.Dir(program), "../data/import/company-realm.json")
	expect.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(realm), 0o600))
	p := &child.Process{
		Name: "keycloak", OwnGroup: true, Log: filepath.Join(dir, "keycloak.log"), Env: child.Environ("JAVA_OPTS_APPEND=-XX:TieredStopAtLevel=1"),
		Args: []string{program, "start", "--optimized", "--import-realm", "--cache", "local", "--http-enabled", "true", "--http-host", "127.0.0.1", "--http-port", port, "--hostname-strict", "false"},
	}
	expect.NoError(t, p.Start())
	t.Cleanup(func() {
		_ = syscall.Kill(-p.PID(), syscall.SIGKILL) // Java is a child of the script
		p.Kill()
	})
	issuer := "http://" + net.JoinHostPort("localhost", port) + "/realms/company"
	testwait.Wait{Limit: 5 * time.Minute, Costly: true}.For(t, "Keycloak", func() error {
		if p.Exited() {
			t.Fatal(p.Output())
		}
		if said := getWithCookies(t, issuer+"/.well-known/openid-configuration", nil); !strings.Contains(said, "token_endpoint") {
			return fmt.Errorf("%s\n%s", said, p.Tail(2000))
		}
		return nil
	})
	return issuer
}
