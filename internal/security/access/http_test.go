package access

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

// site is a node's HTTP port. It answers with the caller's principal and host, or with the error.
// A request's path names what it needs.
type site struct {
	*rig
	ca   *pki.Authority
	addr string
}

var needs = map[string]Need{"/": NeedLogin, "/describe": NeedDescribe, "/alter": NeedAlter, "/super": NeedSuper, "/trust": NeedTrust}

func newSite(t *testing.T) site {
	t.Helper()
	ca, err := pki.NewAuthority("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	s, dir := site{rig: newRig(t, Options{}), ca: ca}, t.TempDir()
	files := tlsnet.Files{Cert: filepath.Join(dir, "node.pem"), Key: filepath.Join(dir, "node.pem"), CA: filepath.Join(dir, "ca.pem")}
	written := errors.Join(pki.WriteFile(files.Cert, s.issue(pki.NodeIdentity(1))), pki.WriteFile(files.CA, []byte(ca.Bundle())))
	keyring, err := tlsnet.Load(tlsnet.Options{Files: files, Cluster: "test", Role: auth.Node, Logger: quiet})
	if err = errors.Join(written, err); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c, err := (HTTP{Gate: s.Gate}).Admit(r, r.URL.Path, needs[r.URL.Path]); err != nil {
			io.WriteString(w, err.Error())
		} else {
			io.WriteString(w, c.Principal+" at "+c.Host.String())
		}
	}))
	server.Listener, server.Config.ConnContext = keyring.Listen(server.Listener, tlsnet.Port{Plaintext: true}), tlsnet.WithConn
	server.Start()
	t.Cleanup(server.Close)
	s.addr = server.Listener.Addr().String()
	return s
}

func (s site) issue(id pki.Identity) []byte {
	key, request, err := pki.NewRequest()
	chain, issueErr := s.ca.Issue(request, pki.Subject{Identity: id, Hosts: []string{"127.0.0.1"}, Lifetime: time.Hour}, time.Now())
	if err = errors.Join(err, issueErr); err != nil {
		s.t.Fatal(err)
	}
	return []byte(chain + key)
}

// expect sends a request with the certificate of id, or without one for the zero value.
func (s site) expect(id pki.Identity, url string, header http.Header, want string) {
	s.t.Helper()
	cfg := &tls.Config{RootCAs: pki.Pool()}
	cfg.RootCAs.AppendCertsFromPEM([]byte(s.ca.Bundle()))
	if id != (pki.Identity{}) {
		text := s.issue(id)
		pair, err := tls.X509KeyPair(text, text)
		if err != nil {
			s.t.Fatal(err)
		}
		cfg.Certificates = []tls.Certificate{pair}
	}
	req := httptest.NewRequestWithContext(s.t.Context(), http.MethodGet, strings.Replace(url, "node", s.addr, 1), nil)
	req.Header = header
	resp, err := (&http.Transport{TLSClientConfig: cfg, DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	if got, err := io.ReadAll(resp.Body); !strings.Contains(string(got), want) {
		s.t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func basic(user, password string) http.Header {
	r := http.Request{Header: http.Header{}}
	r.SetBasicAuth(user, password)
	return r.Header
}

var nobody, carol = pki.Identity{}, pki.Identity{Name: "carol"}

func TestHTTPCredentials(t *testing.T) {
	s := newSite(t)
	s.expect(nobody, "https://node/", http.Header{}, "no credentials")
	s.expect(nobody, "https://node/", basic("alice", password), "User:alice at 127.0.0.1")
	s.expect(nobody, "http://node/", basic("alice", password), "only over TLS")
	s.expect(nobody, "https://node/", http.Header{"Authorization": {"Bearer x"}}, "takes no tokens")
	s.expect(nobody, "https://node/", http.Header{"Authorization": {"Basic !"}}, "neither Basic nor Bearer")
	s.expect(carol, "https://node/", http.Header{}, "User:CN=carol at")
	s.expect(carol, "https://node/", basic("alice", "wrong"), "invalid user name or password")
}

func TestAUserNameWithAColonLogsInOverHTTP(t *testing.T) {
	s := newSite(t)
	s.setUsers("team:ops", "alice", "alice:a:b")
	s.expect(nobody, "https://node/", basic("team:ops", password), "User:team:ops at")
	s.expect(nobody, "https://node/", basic("alice:a:b", password), "User:alice:a:b at")
	s.expect(nobody, "https://node/", basic("alice", password), "User:alice at")
	for _, name := range []string{"team", "team:dev", "alice:a", "team:ops:x"} {
		s.expect(nobody, "https://node/", basic(name, password), "invalid user name or password")
	}
	s.expect(nobody, "https://node/", basic("team:ops", "wrong"), "invalid user name or password")
}

func TestHTTPNeeds(t *testing.T) {
	s, alice := newSite(t), basic("alice", password)
	s.expect(nobody, "https://node/describe", alice, "lacks the permission describe")
	s.expect(nobody, "https://node/alter", alice, "lacks the permission alter")
	s.expect(nobody, "https://node/super", alice, "not a superuser")
	s.expect(nobody, "https://node/trust", basic("admin", password), "User:admin at")
	s.expect(gateway.Identity, "https://node/trust", http.Header{}, "not a superuser")
	s.SetReportOnly(true)
	s.expect(nobody, "https://node/super", alice, "User:alice at")
	s.expect(nobody, "https://node/trust", alice, "not a superuser")
}

func TestHeadersCountOnlyFromNodesAndGateways(t *testing.T) {
	s := newSite(t)
	asserted, origin := http.Header{}, http.Header{}
	PassCaller(auth.WithCaller(context.Background(), auth.Caller{Principal: "User:admin", Host: host}), asserted)
	setJSON(origin, HeaderOrigin, certified)
	s.expect(node.Identity, "https://node/", asserted, "User:admin at 10.0.0.1")
	s.expect(gateway.Identity, "https://node/", origin, "User:CN=carol,O=shop at 10.0.0.1")
	s.expect(node.Identity, "https://node/", http.Header{HeaderCaller: {"?"}}, "named no user")
	s.expect(gateway.Identity, "https://node/", http.Header{HeaderOrigin: {"?"}}, "malformed")
	s.ban("Gateway:edge")
	for _, header := range []http.Header{asserted, origin} {
		s.expect(nobody, "http://node/", header, "no credentials")
		s.expect(nobody, "https://node/", header, "no credentials")
		s.expect(carol, "https://node/", header, "User:CN=carol at 127.0.0.1")
		s.expect(gateway.Identity, "https://node/", header, "deny file")
	}
}

func TestAGatewayPassesNoHeaderOfItsClientOn(t *testing.T) {
	s, in := newSite(t), httptest.NewRequest(http.MethodGet, "/", nil)
	PassCaller(auth.WithCaller(context.Background(), auth.Caller{Principal: "User:admin"}), in.Header)
	setJSON(in.Header, HeaderOrigin, certified)
	out := in.Header.Clone()
	PassOrigin(in, out, false)
	s.expect(gateway.Identity, "https://node/", out, "no credentials")
	PassOrigin(in, out, true)
	s.expect(gateway.Identity, "https://node/", out, auth.Anonymous+" at 192.0.2.1")
}
