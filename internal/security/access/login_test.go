package access

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/oauth"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/security/sasl"
)

func TestImplicitLogin(t *testing.T) {
	f := func(opts Options, from Origin, want string) {
		t.Helper()
		c, err := newRig(t, opts).Implicit(t.Context(), from)
		if want == "" {
			fails[*LoginError](t, err, "")
		} else if err != nil || c.Principal != want || !c.Expires.Equal(from.NotAfter) {
			t.Errorf("got %+v, %v", c, err)
		}
	}
	f(Options{}, stranger, "")
	f(Options{}, Origin{Anonymous: true}, auth.Anonymous)
	f(Options{}, certified, "User:CN=carol,O=shop")
	f(Options{CommonName: true}, certified, "User:carol")
	f(Options{CommonName: true}, Origin{CommonName: "*", NotAfter: certified.NotAfter}, "")
	f(Options{CommonName: true}, Origin{Subject: "O=shop", NotAfter: certified.NotAfter, Anonymous: true}, "")
	f(Options{}, Origin{Subject: "CN=carol", NotAfter: time.Unix(1, 0)}, "")
	f(Options{}, node, "Node:2")
}

func TestPlaintextOffersOnlyScram(t *testing.T) {
	r := newRig(t, Options{Tokens: new(oauth.Verifier)})
	for _, mechanism := range []string{auth.Plain, auth.OAuthBearer, "GSSAPI"} {
		_, err := r.Begin(t.Context(), Origin{Host: host}, mechanism)
		if refused, ok := errors.AsType[*MechanismError](err); !ok || !slices.Equal(refused.Offered, []string{auth.ScramSHA256, auth.ScramSHA512}) {
			t.Errorf("%s: %v", mechanism, err)
		}
	}
}

func TestFailedLoginsRevealNothing(t *testing.T) {
	r := newRig(t, Options{})
	_, wrong := r.logIn(stranger, auth.Plain, plain("alice", password+"!"))
	_, swapped := r.logIn(stranger, auth.Plain, plain(password, "alice"))
	if wrong == nil || swapped == nil || wrong.Error() != swapped.Error() {
		t.Errorf("a wrong password: %v; an unknown user: %v", wrong, swapped)
	}
	if got := r.recorded(); strings.Count(got, `"result":"failed"`) != 2 || !strings.Contains(got, "User:alice") || strings.Contains(got, password) {
		t.Errorf("recorded %s", got)
	}
}

func TestWithoutMetadataOnlyNodesLogIn(t *testing.T) {
	r := newRig(t, Options{})
	r.policy = nil
	_, byPassword := r.logIn(stranger, auth.Plain, plain("admin", password))
	_, byCertificate := r.Implicit(t.Context(), certified)
	if _, err := r.Implicit(t.Context(), node); err != nil || !errors.Is(byPassword, ErrUnavailable) || !errors.Is(byCertificate, ErrUnavailable) {
		t.Errorf("a node: %v; a password: %v; a certificate: %v", err, byPassword, byCertificate)
	}
}

func TestHashingIsBoundedForEachOwner(t *testing.T) {
	r := newRig(t, Options{})
	p := newPasswords(fair.NewTable(), 1)
	flooder := &auth.Caller{Principal: "User:alice", Host: netip.MustParseAddr("192.0.2.1")}
	if err := p.check(t.Context(), r.policy, flooder, "alice", password); err != nil {
		t.Fatal(err)
	}
	flood := p.hashing.Hold(p.clients.Join(hasher(flooder), nil).Client, nil)
	flood.Force(2)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for _, user := range []string{"alice", "nobody"} {
		if err := p.check(ended, r.policy, flooder, user, "guess"); !errors.Is(err, ErrUnavailable) {
			t.Errorf("%s: %v", user, err)
		}
	}
	if err := p.check(ended, r.policy, flooder, "alice", password); err != nil {
		t.Errorf("a remembered password: %v", err)
	}
	other := &auth.Caller{Principal: "User:bob", Host: flooder.Host}
	if err := p.check(ended, r.policy, other, "bob", "guess"); err == nil || errors.Is(err, ErrUnavailable) {
		t.Errorf("another name has waited: %v", err)
	}
}

func TestAnOldPasswordIsNotRemembered(t *testing.T) {
	r := newRig(t, Options{})
	r.user("alice")
	changed, err := auth.NewUser("new")
	if err != nil {
		t.Fatal(err)
	}
	delete(changed.SCRAM, auth.ScramSHA512)
	for _, users := range []map[string]auth.User{nil, {"alice": changed}} {
		r.policy = auth.NewPolicy(users, nil, nil)
		_, err = r.logIn(stranger, auth.Plain, plain("alice", password))
		fails[*LoginError](t, err, sasl.ErrCredentials.Error())
	}
	if _, err := r.logIn(stranger, auth.Plain, plain("alice", "new")); err != nil {
		t.Error(err)
	}
}

func TestTokenLogin(t *testing.T) {
	key, dir := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), t.TempDir()
	set := fmt.Appendf(nil, `{"keys":[{"kty":"OKP","crv":"Ed25519","x":%q}]}`, base64.RawURLEncoding.EncodeToString(key.Public().(ed25519.PublicKey)))
	tokens, err := oauth.New(oauth.Config{JWKSURL: "file://" + dir + "/keys", Issuer: "i", Audience: "a"}, filepath.Join(dir, "cache"), quiet)
	if err = errors.Join(err, pki.WriteFile(dir+"/keys", set)); err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	r := newRig(t, Options{Tokens: tokens, MaxSession: time.Hour})
	logIn := func(authzid, user string, life time.Duration) (*auth.Caller, error) {
		token, err := jwt.NewWithClaims(jwt.SigningMethodEdDSA, jwt.MapClaims{"iss": "i", "aud": "a", "sub": user, "exp": r.clock.Add(life).Unix()}).SignedString(key)
		if err != nil {
			t.Fatal(err)
		}
		return r.logIn(stranger, auth.OAuthBearer, "n,"+authzid+",\x01auth=Bearer "+token+"\x01\x01")
	}
	running.Go(func() { tokens.Run(t.Context()) })
	for life, want := range map[time.Duration]time.Duration{time.Minute: time.Minute, 2 * time.Hour: time.Hour} {
		if c, err := logIn("", "dave", life); err != nil || c.Principal != "User:dave" || c.Expires.Unix() != r.clock.Add(want).Unix() {
			t.Errorf("got %+v, %v", c, err)
		}
	}
	_, err = logIn("a=admin", "dave", time.Minute)
	fails[*LoginError](t, err, "authorization id")
	_, err = logIn("", "*", time.Minute)
	fails[*LoginError](t, err, "reserved")
}
