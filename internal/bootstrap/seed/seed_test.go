package seed

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

func TestOnlyUnanimousEmptySeedsCreateACluster(t *testing.T) {
	for want, change := range map[string]func(self *Status, last *Answer){
		"":                     func(*Status, *Answer) {},
		"deadline":             func(_ *Status, a *Answer) { a.Status, a.Err = Status{}, context.DeadlineExceeded },
		"it has data":          func(_ *Status, a *Answer) { a.Empty = false },
		"another cluster":      func(_ *Status, a *Answer) { a.Status = Status{ClusterID: "x"} },
		"same node":            func(_ *Status, a *Answer) { a.Process = "a" },
		"answers in its place": func(_ *Status, a *Answer) { a.Name = "d" },
		"same order":           func(_ *Status, a *Answer) { a.First = "c" },
		"has not created":      func(s *Status, _ *Answer) { s.Process = "b" },
		"belongs to a cluster": func(s *Status, _ *Answer) { s.Empty = false },
	} {
		var answers []Answer
		for _, name := range []string{"a", "b", "c"} {
			answers = append(answers, Answer{Addr: name + ":1", Status: Status{Empty: true, Process: name, Name: name, First: "a"}})
		}
		self := answers[0].Status
		change(&self, &answers[2])
		if err := mayCreate(self, answers); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestMember(t *testing.T) {
	answers := []Answer{
		{Addr: "old", Status: Status{ClusterID: "x", Generation: 1}},
		{Addr: "new", Status: Status{ClusterID: "x", Generation: 3}},
		{Addr: "foreign", Status: Status{ClusterID: "y", Generation: 5}},
	}
	if a, err := Member(answers, "x"); err != nil || a.Addr != "new" {
		t.Errorf("chose %q, %v", a.Addr, err)
	}
	if a, err := Member(answers, ""); err == nil {
		t.Errorf("chose %q between two clusters", a.Addr)
	}
}

func secretFile(t *testing.T, text string) string {
	name := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func serveTLS(t *testing.T, h http.Handler) string {
	keyring, err := tlsnet.SelfSigned()
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewUnstartedServer(h)
	s.Listener, s.Config.ConnContext = keyring.Listen(s.Listener, tlsnet.Port{}), tlsnet.WithConn
	s.Start()
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

func TestBothSidesProveTheSecret(t *testing.T) {
	const old, next, other = "the-old-long-secret", "the-new-long-secret", "another-long-secret"
	node := &waiter{secured: true, secret: Secret(secretFile(t, "\ufeff# "+other+"\r\n"+old+" \r\n\r\n"+next)), status: Status{CA: "ca"}}
	addr := serveTLS(t, node)
	for text, accepted := range map[string]bool{old: true, next + "\n": true, other + "\n" + next: true, other: false, "# " + other: false} {
		if ca, err := FetchCA(t.Context(), addr, secretFile(t, text)); accepted != (string(ca) == "ca") {
			t.Errorf("with %q: %q, %v", text, ca, err)
		}
	}

	seen := make(chan []string, 1)
	reflects := serveTLS(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		seen <- r.Header[headerProof]
		w.Header()[headerProof] = r.Header[headerProof]
		_, _ = io.WriteString(w, `{"ca":"ca"}`)
	}))
	if _, err := FetchCA(t.Context(), reflects, secretFile(t, old)); !errors.Is(err, ErrNoProof) {
		t.Fatalf("from a server without the secret: %v", err)
	}
	replays := serveTLS(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header[headerProof] = <-seen
		node.ServeHTTP(w, r)
	}))
	if _, err := FetchCA(t.Context(), replays, secretFile(t, old)); err == nil {
		t.Error("a proof from another session was accepted")
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{"vm1:8080, https://VM2:8080/,[::1]:1", "vm1", ":8080", "a:1,a:1", "# comment\r\n0123456789abcdef"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		seeds, err := Parse(text)
		if (err == nil) != (len(seeds) > 0) {
			t.Errorf("seeds %q, %v", seeds, err)
		}
		for _, addr := range seeds {
			if host, _, err := net.SplitHostPort(addr); err != nil || host == "" {
				t.Errorf("accepted %q", addr)
			}
		}
		if keys, err := parseSecrets(text); (err == nil) != (len(keys) > 0) || slices.ContainsFunc(keys, func(k string) bool { return len(k) < minSecretBytes }) {
			t.Errorf("secrets %q, %v", keys, err)
		}
	})
}
