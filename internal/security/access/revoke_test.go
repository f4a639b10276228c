package access

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"net/url"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
)

func TestRecreatedUserEndsEarlierLogins(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	r := newRig(t, Options{})
	alice := r.user("alice")
	halfway, err := r.Begin(t.Context(), stranger, auth.ScramSHA256)
	must(err)
	session, first, err := scram.Auth{User: "alice", Pass: password}.AsSha256Mechanism().Authenticate(t.Context(), "")
	must(err)
	challenge, _, err := halfway.Step(t.Context(), first)
	must(err)
	_, final, err := session.Challenge(challenge)
	must(err)

	again, err := auth.NewUser("another")
	must(err)
	newPassword := auth.User{SCRAM: again.SCRAM, DecoyKey: r.policy.Users["alice"].DecoyKey}
	r.policy = auth.NewPolicy(map[string]auth.User{"alice": newPassword}, nil, nil)
	must(r.Check(alice))

	r.policy = auth.NewPolicy(map[string]auth.User{"alice": again}, nil, nil)
	fails[*LoginError](t, r.Check(alice), "deleted")
	_, _, err = halfway.Step(t.Context(), final)
	fails[*LoginError](t, err, "deleted")
}

func TestDenyFileEndsQuietLogins(t *testing.T) {
	var added []string
	r := newRig(t, Options{OnDeny: func(principals []string) { added = append(added, principals...) }})
	alice, admin := r.user("alice"), r.user("admin")
	r.clock = r.clock.Add(time.Second)
	for _, text := range []string{"alice", "alice\nNode:3", ""} {
		r.ban(text)
	}
	fails[*LoginError](t, r.Check(alice), "log in again")
	if r.Check(admin) != nil || r.Check(r.user("alice")) != nil {
		t.Error("another user or a new login is refused")
	}
	if !slices.Equal(added, []string{"User:alice", "Node:3"}) {
		t.Errorf("OnDeny got %v", added)
	}
}

func TestEtcdGuardFollowsTheDenyFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, Options{})
		rules, err := pki.ParseMappingRules("RULE:^CN=(.*)$/$1/U")
		if err != nil {
			t.Fatal(err)
		}
		guard := NewEtcdGuard(r.opts.DenyFile, "test", rules)
		three := &x509.Certificate{URIs: []*url.URL{pki.NodeIdentity(3).URI("test")}}
		client := &x509.Certificate{Subject: pkix.Name{CommonName: "etcdctl"}}
		for text, denied := range map[string]*x509.Certificate{"": nil, "Node:2": nil, "Node:3": three, "etcdctl": client, "ETCDCTL": client, "User:CN=etcdctl": client} {
			r.ban(text)
			time.Sleep(denyFilePoll)
			for _, cert := range []*x509.Certificate{three, client} {
				if err := guard.Admit(cert); (err != nil) != (cert == denied) {
					t.Errorf("with %q, %v%v gets %v", text, cert.Subject, cert.URIs, err)
				}
			}
		}
	})
}

func TestBanFromTheFutureAllowsNewLogins(t *testing.T) {
	r := newRig(t, Options{})
	before, right := r.user("alice"), r.clock.Add(time.Hour)
	r.clock = r.clock.AddDate(0, 0, 200)
	during := r.user("alice")
	r.clock = r.clock.Add(time.Second)
	r.ban("alice")
	r.ban("")
	r.clock = right
	fails[*LoginError](t, r.Check(before), "log in again")
	fails[*LoginError](t, r.Check(during), "log in again")
	if err := r.Check(r.user("alice")); err != nil {
		t.Error(err)
	}
}

func TestStepBackRevivesNoLogin(t *testing.T) {
	r := newRig(t, Options{})
	alice, loggedIn := r.user("alice"), r.clock
	for range 60 {
		r.clock = r.clock.Add(time.Second)
		r.ban("")
	}
	r.ban("alice")
	r.ban("")
	r.clock = loggedIn
	fails[*LoginError](t, r.Check(alice), "log in again")
}
