package oauth

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/raftsman/raftsman/internal/security/pki"
)

var (
	now     = time.Unix(1_800_000_000, 0)
	quiet   = slog.New(slog.DiscardHandler)
	encode  = base64.RawURLEncoding.EncodeToString
	invalid = jwt.ErrTokenSignatureInvalid.Error()
)

const foreign = "not signed with a key of the issuer"

// issuer serves a key set over HTTPS.
type issuer struct {
	cfg     Config
	cache   string
	body    atomic.Value // string; empty: the issuer is down
	fetches atomic.Int64
}

func newIssuer(t *testing.T, keys ...string) *issuer {
	t.Helper()
	dir := t.TempDir()
	i := &issuer{cache: filepath.Join(dir, "cache.json")}
	i.publish(keys...)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		i.fetches.Add(1)
		body := i.body.Load().(string)
		if body == "" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		io.WriteString(w, body)
	}))
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	server.StartTLS()
	t.Cleanup(server.Close)
	i.cfg = Config{JWKSURL: server.URL, Issuer: "issuer", Audience: "raftsman", CA: filepath.Join(dir, "ca.pem")}
	if err := pki.WriteFile(i.cfg.CA, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})); err != nil {
		t.Fatal(err)
	}
	return i
}

func keysOf(keys ...string) string { return `{"keys":[` + strings.Join(keys, ",") + `]}` }

func (i *issuer) publish(keys ...string) { i.body.Store(keysOf(keys...)) }

// verifier runs until the test ends, and has tried to fetch the keys.
func (i *issuer) verifier(t *testing.T) *Verifier {
	t.Helper()
	v, err := New(i.cfg, i.cache, quiet)
	if err != nil {
		t.Fatal(err)
	}
	v.pause = 0
	var running sync.WaitGroup
	running.Go(func() { v.Run(t.Context()) })
	t.Cleanup(running.Wait)
	v.awaitFetch(t.Context())
	return v
}

// signer is an Ed25519 key. Without an id, its tokens name none.
type signer struct {
	id  string
	key ed25519.PrivateKey
}

func newSigner(id string, seed byte) signer {
	return signer{id, ed25519.NewKeyFromSeed(append(make([]byte, ed25519.SeedSize-1), seed))}
}

func (s signer) public() []byte { return s.key.Public().(ed25519.PublicKey) }

func (s signer) jwk(more string) string {
	return fmt.Sprintf(`{"kty":"OKP","crv":"Ed25519","kid":%q,"x":%q%s}`, s.id, encode(s.public()), more)
}

func (s signer) token(t testing.TB, changes jwt.MapClaims) string {
	return sign(t, jwt.SigningMethodEdDSA, s.id, s.key, changes)
}

// sign makes a token of alice. A nil among the changes removes a claim.
func sign(t testing.TB, method jwt.SigningMethod, id string, key any, changes jwt.MapClaims) string {
	t.Helper()
	claims := jwt.MapClaims{"iss": "issuer", "aud": "raftsman", "sub": "alice", "exp": now.Unix() + 60}
	maps.Copy(claims, changes)
	maps.DeleteFunc(claims, func(_ string, value any) bool { return value == nil })
	token := jwt.NewWithClaims(method, claims)
	if id != "" {
		token.Header["kid"] = id
	}
	text, err := token.SignedString(key)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// check expects alice, or an error with the text refusal.
func check(t *testing.T, v *Verifier, token, refusal string) {
	t.Helper()
	who, err := v.Verify(t.Context(), token, now)
	user, expires := who.User, who.Expires
	if refusal == "" && (err != nil || user != "alice" || !expires.Equal(now.Add(time.Minute))) {
		t.Errorf("got %q until %v, %v", user, expires, err)
	}
	if refusal != "" && (err == nil || user != "" || !strings.Contains(err.Error(), refusal)) {
		t.Errorf("got %q, %v; want %q", user, err, refusal)
	}
}

func TestTokens(t *testing.T) {
	s := newSigner("a", 1)
	i := newIssuer(t, s.jwk(""))
	v := i.verifier(t)
	fetched := i.fetches.Load()
	check(t, v, s.token(t, nil), "")
	check(t, v, s.token(t, jwt.MapClaims{"aud": []string{"other", "raftsman"}}), "")
	check(t, v, s.token(t, jwt.MapClaims{"nbf": now.Unix() + 10}), "")
	check(t, v, s.token(t, jwt.MapClaims{"nbf": now.Unix() + 40}), "not valid yet")
	check(t, v, s.token(t, jwt.MapClaims{"exp": now.Unix()}), "expired")
	check(t, v, s.token(t, jwt.MapClaims{"exp": now.Unix() - 3600}), "expired")
	check(t, v, s.token(t, jwt.MapClaims{"exp": nil}), "missing")
	check(t, v, s.token(t, jwt.MapClaims{"iss": "other"}), "issuer")
	check(t, v, s.token(t, jwt.MapClaims{"iss": nil}), "missing")
	check(t, v, s.token(t, jwt.MapClaims{"aud": "other"}), "audience")
	check(t, v, s.token(t, jwt.MapClaims{"aud": nil}), "missing required claim: aud")
	check(t, v, s.token(t, jwt.MapClaims{"sub": 7}), `no claim "sub"`)
	check(t, v, newSigner("a", 2).token(t, nil), invalid)
	check(t, v, sign(t, jwt.SigningMethodNone, "a", jwt.UnsafeAllowNoneSignatureType, nil), invalid)
	check(t, v, sign(t, jwt.SigningMethodHS256, "a", s.public(), nil), invalid)
	check(t, v, "a password", "malformed")
	_, rest, _ := strings.Cut(s.token(t, nil), ".")
	check(t, v, encode([]byte(`{"alg":"EdDSA","kid":"a","crit":["x"],"x":1}`))+"."+rest, `"crit"`)
	if n := i.fetches.Load() - fetched; n > 0 {
		t.Errorf("tokens with a known key id caused %d fetches", n)
	}

	i.cfg.Claim = "azp"
	check(t, i.verifier(t), s.token(t, jwt.MapClaims{"sub": "1234", "azp": "alice"}), "")
}

func TestAudiences(t *testing.T) {
	s := newSigner("a", 1)
	i := newIssuer(t, s.jwk(""))
	i.cfg.Audience = "one, two,"
	v := i.verifier(t)
	for audience, refusal := range map[string]string{"one": "", "two": "", i.cfg.Audience: "", "three": "audience", "": "audience"} {
		check(t, v, s.token(t, jwt.MapClaims{"aud": audience}), refusal)
		check(t, v, s.token(t, jwt.MapClaims{"aud": nil, "client_id": audience, "token_use": "access"}), refusal)
	}
	check(t, v, s.token(t, jwt.MapClaims{"aud": "three", "client_id": "one", "token_use": "access"}), "audience")
	check(t, v, s.token(t, jwt.MapClaims{"aud": nil, "client_id": "one"}), "missing")

	i.cfg.Audience = "CN=kafka,O=shop"
	v = i.verifier(t)
	for audience, refusal := range map[string]string{i.cfg.Audience: "", "CN=kafka": "audience", "O=shop": "audience"} {
		check(t, v, s.token(t, jwt.MapClaims{"aud": audience}), refusal)
	}

	i.cfg.Audience = "kafka,CN=kafka, O=shop,https://example.com/?env=prod"
	v = i.verifier(t)
	for audience, refusal := range map[string]string{"kafka": "", "CN=kafka, O=shop": "", "https://example.com/?env=prod": "", "O=shop": "audience"} {
		check(t, v, s.token(t, jwt.MapClaims{"aud": audience}), refusal)
	}

	i.cfg.Audience, i.cfg.AnyAudience = "", true
	v = i.verifier(t)
	check(t, v, s.token(t, nil), "")
	check(t, v, s.token(t, jwt.MapClaims{"aud": nil}), "")
}

func TestRedirectsAreBounded(t *testing.T) {
	server := httptest.NewServer(http.RedirectHandler("/", http.StatusFound))
	defer server.Close()
	v, err := New(Config{JWKSURL: server.URL}, "", quiet)
	if err == nil {
		v.timeout = time.Minute
		err = v.refresh(t.Context())
	}
	if err == nil || !strings.Contains(err.Error(), "redirects more than") {
		t.Errorf("got %v", err)
	}
}

func TestKeyRotation(t *testing.T) {
	for _, ids := range [][2]string{{"old", "new"}, {"", ""}} {
		old, next := newSigner(ids[0], 1), newSigner(ids[1], 2)
		i := newIssuer(t, old.jwk(""))
		v := i.verifier(t)
		check(t, v, old.token(t, nil), "")
		i.publish(old.jwk(""), next.jwk(""))
		check(t, v, next.token(t, nil), "")
		check(t, v, old.token(t, nil), "")
		i.publish()
		v.awaitFetch(t.Context())
		check(t, v, old.token(t, nil), foreign)
	}
}

func TestUnusableKeysAreSkipped(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 1024)
	if err != nil {
		t.Fatal(err)
	}
	jwk := func(more string) string {
		return fmt.Sprintf(`{"kty":"RSA","n":%q,"e":"AQAB",%s}`, encode(key.N.Bytes()), more)
	}
	encrypting := newSigner("enc", 1)
	v := newIssuer(t,
		jwk(`"kid":"sig","use":"enc","alg":"RSA-OAEP"`), encrypting.jwk(`,"use":"enc"`), `{"kty":"oct","kid":"hmac","k":"AAAA"}`,
		`{"kty":"OKP","crv":"Ed448","x":"AAAA"}`, `{"kty":"EC","crv":"secp256k1","x":"AA","y":"AA"}`, `{"kty":"AKP"}`, `{"kty":7}`, `null`,
		jwk(`"kid":"sig","use":"sig","x5c":["AAAA"],"x5t":"sig","issuer":"https://login.example/{tenantid}/v2.0"`),
	).verifier(t)
	check(t, v, sign(t, jwt.SigningMethodRS256, "sig", key, nil), "")
	check(t, v, sign(t, jwt.SigningMethodRS256, "", key, nil), "")
	check(t, v, encrypting.token(t, nil), foreign)
	check(t, v, sign(t, jwt.SigningMethodHS256, "hmac", []byte{0, 0, 0}, nil), invalid)
}

func TestKeysOutliveTheIssuer(t *testing.T) {
	s := newSigner("a", 1)
	i := newIssuer(t)
	i.body.Store("")
	v := i.verifier(t)
	check(t, v, s.token(t, nil), ErrNoKeys.Error())
	i.publish(s.jwk(""))
	check(t, v, s.token(t, nil), "")
	for _, body := range []string{"<html>", `{"error":"try later"}`, ""} {
		i.body.Store(body)
		v.awaitFetch(t.Context())
		check(t, v, s.token(t, nil), "")
		check(t, i.verifier(t), s.token(t, nil), "") // after a restart
		check(t, v, newSigner("new", 2).token(t, nil), ErrNoKeys.Error())
		check(t, v, newSigner("a", 2).token(t, nil), invalid)
	}
	i.cfg.JWKSURL += "/another"
	check(t, i.verifier(t), s.token(t, nil), ErrNoKeys.Error())
}

func TestKeysFromAFileOrATrustedServer(t *testing.T) {
	s := newSigner("a", 1)
	i := newIssuer(t, s.jwk(""))
	i.cfg.CA = ""
	check(t, i.verifier(t), s.token(t, nil), ErrNoKeys.Error())

	file := filepath.Join(t.TempDir(), "keys.json")
	if err := pki.WriteFile(file, []byte(keysOf(s.jwk("")))); err != nil {
		t.Fatal(err)
	}
	i.cfg.JWKSURL = "file://" + file
	check(t, i.verifier(t), s.token(t, nil), "")
}

func TestCheckURL(t *testing.T) {
	for text, valid := range map[string]bool{
		"https://id.example/keys": true, "http://127.0.0.1:8080/keys": true, "http://localhost/keys": true, "file:///etc/keys.json": true,
		"http://id.example/keys": false, "http://localhost.example/keys": false, "https:///keys": false, "keys.json": false, "": false,
	} {
		if err := CheckURL(text); (err == nil) != valid {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// Whatever the key set and the token are, only what the issuer has signed is valid.
func FuzzVerify(f *testing.F) {
	s := newSigner("a", 1)
	good := s.token(f, nil)
	f.Add(keysOf(s.jwk(`,"use":"sig"`)), good)
	f.Add(keysOf(`{"kty":"RSA","kid":"a","n":"AQAB","e":"AQAB"}`), sign(f, jwt.SigningMethodNone, "a", jwt.UnsafeAllowNoneSignatureType, nil))
	ended, cancel := context.WithCancel(f.Context())
	cancel()
	f.Fuzz(func(t *testing.T, keys, token string) {
		set, err := parseKeySet([]byte(keys))
		if err != nil {
			return
		}
		v := &Verifier{cfg: Config{Issuer: "issuer", Audience: "raftsman"}}
		if err := v.adopt(set); err != nil {
			t.Fatal(err)
		}
		who, err := v.Verify(ended, token, now)
		user := who.User
		if err == nil && (user != "alice" || !strings.HasPrefix(token, good[:strings.LastIndex(good, ".")])) {
			t.Fatalf("%q is logged in", user)
		}
		if errors.Unwrap(err) != nil {
			t.Fatalf("the error may quote the token: %v", err)
		}
	})
}
