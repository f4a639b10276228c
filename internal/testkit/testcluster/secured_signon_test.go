package testcluster

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/security/oauth"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// consoleURL is where a proxy shows the console.
const consoleURL = "https://proxy.example/kafka/"

// tab is the console's page in a browser.
type tab struct {
	t       *testing.T
	s       *secured
	cookies map[string]string
}

func (s *secured) tab(t *testing.T) *tab { return &tab{t, s, make(map[string]string)} }

func (b *tab) copy() *tab { return &tab{b.t, b.s, maps.Clone(b.cookies)} }

func (b *tab) call(addr, path, body string) webCall {
	c := webCall{path: path, body: body, header: http.Header{"Sec-Fetch-Site": {"same-origin"}, "Sec-Fetch-Mode": {"cors"}}}
	if body != "" {
		c.header.Set("Origin", "https://"+addr)
	}
	for name, value := range b.cookies {
		c.header.Add("Cookie", name+"="+value)
	}
	return c
}

// want makes a request, and keeps the cookies of the response, whose status and body it checks.
func (b *tab) want(addr string, c webCall, status int, says string) (fields map[string]any) {
	b.t.Helper()
	resp := c.open(b.t, b.s.web(b.t, ""), addr)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	mustSucceed(b.t, err)
	if resp.StatusCode != status || !strings.Contains(string(body), says) {
		b.t.Fatalf("%s: status %d, want %d and %q: %.400s", c.path, resp.StatusCode, status, says, body)
	}
	for _, c := range resp.Cookies() {
		if !c.Secure || !c.HttpOnly || c.SameSite != http.SameSiteStrictMode || c.Path != "/kafka/" || len(c.Name+c.Value) > 4096 || c.MaxAge > 3600 {
			b.t.Errorf("a cookie is %.300s", c)
		}
		if b.cookies[c.Name] = c.Value; c.MaxAge < 0 {
			delete(b.cookies, c.Name)
		}
	}
	_ = json.Unmarshal(body, &fields) // a page has none
	return fields
}

func (b *tab) get(addr, path string, status int, says string) {
	b.t.Helper()
	b.want(addr, b.call(addr, path, ""), status, says)
}

func (b *tab) post(addr, action, fields string, status int, says string) map[string]any {
	b.t.Helper()
	return b.want(addr, b.call(addr, "/api/dashboard/"+action, fmt.Sprintf(`{"console":%q%s}`, consoleURL, fields)), status, says)
}

// begin goes to the provider, where a user logs in.
func (b *tab) begin(addr, user string, groups ...string) (code string, g *grant) {
	b.t.Helper()
	return b.s.issuer.logIn(b.t, fmt.Sprint(b.post(addr, "login", `,"page":"topics?x=1"`, http.StatusOK, "")["provider"]), user, groups...)
}

func (b *tab) finish(addr, code string, g *grant, status int, says string) {
	b.t.Helper()
	b.post(addr, "login", fmt.Sprintf(`,"code":%q,"state":%q`, code, g.request.Get("state")), status, says)
}

// randomNames returns names that hardly compress. Each part has 26 characters.
func randomNames(n, parts int) []string {
	names := make([]string, n)
	for i := range n * parts {
		names[i%n] += rand.Text()
	}
	return names
}

func testSignOn(t *testing.T, s *secured) {
	readers := s.unique("readers")
	read, describe := onTopic(opRead).allow(""), onCluster(opDescribe).allow("")
	read.Principal, describe.Principal = "Group:"+readers, "Group:"+readers
	s.createACLs(t, read, describe)
	nodes, gateway := s.httpDoors[0].addrs, s.httpDoors[1].addrs[0]
	everywhere := append(slices.Clone(nodes), gateway)
	groups := append(randomNames(199, 4), readers)
	throughEach(t, s.httpDoors, func(t *testing.T, d door) {
		b, user := s.tab(t), s.unique("user")
		code, g := b.begin(nodes[1], user, groups...)
		g.id["groups"] = groups // with others, the browser would not get this token
		want := url.Values{"client_id": {"console"}, "response_type": {"code"}, "scope": {"openid profile groups"}, "code_challenge_method": {"S256"}, "redirect_uri": {consoleURL + "ui/callback"}}
		for name := range want {
			if g.request.Get(name) != want.Get(name) {
				t.Errorf("the provider gets %s=%s", name, g.request.Get(name))
			}
		}
		b.finish(d.addrs[0], code, g, http.StatusOK, `"page":"topics?x=1"`)
		for _, addr := range everywhere {
			b.get(addr, "/api/dashboard/session", http.StatusOK, `"signed_on":true`)
			b.get(addr, "/whoami", http.StatusOK, "User:"+user)
			b.get(addr, "/metrics", http.StatusOK, "")
			b.get(addr, "/api/dashboard/records?topic="+ordersTopic, http.StatusOK, "first")
			b.get(addr, "/api/dashboard/records?topic=other", http.StatusForbidden, "User:"+user)
			for i, c := range []webCall{b.call(addr, "/whoami", ""), b.call(addr, "/raftsman.v1.TopicService/ListTopics", "{}"), b.call(addr, "/api/dashboard/logout", "{}")} {
				c.header.Set("Sec-Fetch-Site", []string{"same-site", "cross-site"}[i%2])
				c.header.Set("Sec-Fetch-Mode", "navigate")
				b.want(addr, c, http.StatusUnauthorized, "no credentials")
			}
		}

		thief, other := b.copy(), s.tab(t)
		otherCode, otherGrant := other.begin(nodes[0], user, readers)
		other.finish(nodes[0], otherCode, otherGrant, http.StatusOK, "")
		mixed := b.copy() // the browser has a longer token for another path
		maps.Copy(mixed.cookies, other.cookies)
		mixed.get(nodes[0], "/whoami", http.StatusOK, user)
		stream := b.call(gateway, "/api/dashboard/events", "").open(t, s.web(t, ""), gateway)
		defer stream.Body.Close()
		if out := b.post(d.addrs[0], "logout", "", http.StatusOK, s.issuer.url+"/logout?client_id=console"); out["warning"] != nil || len(b.cookies) > 0 {
			t.Errorf("the logout returns %v, and leaves %d cookies", out, len(b.cookies))
		}
		if _, err := io.Copy(io.Discard, stream.Body); err != nil || stream.StatusCode != http.StatusOK {
			t.Errorf("the events should end with the login: %s, %v", stream.Status, err)
		}
		token := sign(t, s.issuer.key, g.access)
		for _, addr := range everywhere {
			s.awaitBody(t, "", addr, thief.call(addr, "/api/dashboard/session", ""), "logged out")
			other.get(addr, "/whoami", http.StatusOK, user)
		}
		// The last character of a signature has bits that do not count.
		respelt := token[:len(token)-1] + string(token[len(token)-1]+1)
		for _, replayed := range []string{token, respelt, sign(t, s.issuer.key, g.id)} {
			s.wantStatus(t, "", nodes[0], webCall{path: "/whoami", header: authorization("Bearer " + replayed)}, http.StatusUnauthorized)
		}
	})

	t.Run("a script's logout leaves its token valid", func(t *testing.T) {
		header := authorization("Bearer " + s.token(t, s.unique("script"), "raftsman", time.Now().Add(time.Hour)))
		for range 2 {
			s.wantStatus(t, "", nodes[0], webCall{path: "/api/dashboard/logout", body: "{}", header: header}, http.StatusOK)
		}
	})
	t.Run("a login that begins or ends at a node of 0.5.0", func(t *testing.T) {
		b := s.tab(t)
		code, g := b.begin(gateway, "upgrading")
		maps.DeleteFunc(b.cookies, func(name, _ string) bool { return !strings.HasSuffix(name, "-attempt-0") })
		b.finish(gateway, code, g, http.StatusOK, "")
		if token := sign(t, s.issuer.key, g.access); !slices.Contains(slices.Collect(maps.Values(b.cookies)), token) {
			t.Errorf("no cookie has the plain token: %v", b.cookies)
		}
	})
	t.Run("opaque access token", func(t *testing.T) {
		b := s.tab(t)
		code, g := b.begin(gateway, "opaque")
		g.access, g.id["exp"] = nil, time.Now().Add(3*time.Second).Unix()
		b.finish(gateway, code, g, http.StatusOK, "")
		b.get(gateway, "/whoami", http.StatusOK, "User:opaque")
		testwait.For(t, "the login to end with its token", func() error {
			_, body := b.call(gateway, "/whoami", "").do(t, s.web(t, ""), gateway)
			return wantText(body, "expired")
		})
	})
}

func testRefusedSignOns(t *testing.T, s *secured) {
	_, foreignKey, err := ed25519.GenerateKey(nil)
	mustSucceed(t, err)
	throughEach(t, s.httpDoors, func(t *testing.T, d door) {
		addr := d.addrs[0]
		for says, change := range map[string]func(*grant){
			"did not begin this login":    func(g *grant) { g.request.Set("state", "forged") },
			"invalid_grant":               func(g *grant) { g.request.Set("code_challenge", "of another browser") },
			"belongs to another login":    func(g *grant) { g.id["nonce"] = "replayed" },
			"expected audience":           func(g *grant) { g.id["aud"] = "another-client" },
			"invalid issuer":              func(g *grant) { g.id["iss"] = "https://other.example" },
			"signature is invalid":        func(g *grant) { g.idKey = foreignKey },
			"token is expired":            func(g *grant) { g.id["exp"] = time.Now().Add(-time.Second).Unix() },
			"the access token is refused": func(g *grant) { g.access["groups"] = 7 },
			"and so is the ID token": func(g *grant) {
				g.access["aud"] = "account"
				delete(g.id, "sub")
			},
			"send fewer claims":        func(g *grant) { g.access["photo"] = strings.Repeat("x", 40_000) },
			"too long for the browser": func(g *grant) { g.access["groups"] = randomNames(1000, 1) },
		} {
			b := s.tab(t)
			code, g := b.begin(addr, "refused")
			change(g)
			b.finish(addr, code, g, http.StatusForbidden, says)
			b.get(addr, "/whoami", http.StatusUnauthorized, "no credentials")
		}

		b := s.tab(t)
		code, g := b.begin(addr, "once")
		before := b.copy()
		s.tab(t).finish(addr, code, g, http.StatusForbidden, "did not begin")
		s.tab(t).finish(addr, code, &grant{request: url.Values{"state": {oauth.Attempt{}.State()}}}, http.StatusForbidden, "did not begin")
		b.finish(addr, code, g, http.StatusOK, "")
		b.finish(addr, code, g, http.StatusForbidden, "did not begin")
		before.finish(addr, code, g, http.StatusForbidden, "invalid_grant")

		forged := b.call(addr, "/api/dashboard/login", `{"console":"https://evil.example/"}`)
		forged.header.Set("Origin", "https://evil.example")
		b.want(addr, forged, http.StatusForbidden, "another origin")
		b.want(addr, b.call(addr, "/api/dashboard/login", `{"console":"http://proxy.example/"}`), http.StatusForbidden, "needs HTTPS")
		b.want(addr, b.call(addr, "/api/dashboard/login", `{}`), http.StatusForbidden, "needs HTTPS")
		b.want(addr, b.call(addr, "/api/dashboard/login", `{"console":"https://proxy.example/?a=/"}`), http.StatusBadRequest, "must be a URL")

		s.issuer.plaintext.Store(true)
		s.tab(t).post(addr, "login", "", http.StatusServiceUnavailable, "http is only for loopback")
		s.issuer.plaintext.Store(false)
		s.issuer.down.Store(true)
		defer s.issuer.down.Store(false)
		s.tab(t).post(addr, "login", "", http.StatusServiceUnavailable, "identity provider is unavailable")
		b.get(addr, "/whoami", http.StatusOK, "User:once")
		b.post(addr, "logout", "", http.StatusOK, "{}")
	})
}

// testLoginPage checks who gets the page, and who is asked for a password.
func testLoginPage(t *testing.T, s *secured) {
	throughEach(t, s.httpDoors, func(t *testing.T, d door) {
		for _, c := range []struct{ path, mode, challenge, says string }{
			{"/", "navigate", "", `src="ui/static/app.js"`},
			{"/ui/topics", "navigate", "", `src="../ui/static/app.js"`},
			{"/ui/a%2Fb/c", "navigate", "", `src="../../ui/static/app.js"`},
			{"/?password", "navigate", "Basic", ""},
			{"/metrics", "navigate", "Basic", ""},
			{"/api/dashboard/session", "cors", "Bearer", ""},
			{"/registry/subjects", "cors", "Bearer", ""},
			{"/", "", "Basic", ""},
			{"/api/dashboard/session", "", "Basic", ""},
			{"/registry/subjects", "", "Basic", ""},
		} {
			call := webCall{path: c.path}
			if c.mode != "" {
				call.header = http.Header{"Sec-Fetch-Site": {"same-origin"}, "Sec-Fetch-Mode": {c.mode}}
			}
			resp := call.open(t, s.web(t, ""), d.addrs[0])
			body, err := io.ReadAll(resp.Body)
			mustSucceed(t, err)
			mustSucceed(t, resp.Body.Close())
			scheme, _, _ := strings.Cut(resp.Header.Get("WWW-Authenticate"), " ")
			if scheme != c.challenge || (resp.StatusCode == http.StatusOK) != (scheme == "") || !strings.Contains(string(body), c.says) {
				t.Errorf("%+v: %s, challenge %q: %.600s", c, resp.Status, scheme, body)
			}
		}
	})
}
