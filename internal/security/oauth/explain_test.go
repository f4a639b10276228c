package oauth

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"
)

// offline returns a verifier that has a signer's key, and a context in which it fetches no other.
func offline(t testing.TB, s signer, cfg Config) (context.Context, *Verifier) {
	cfg.Issuer = "issuer"
	cfg.Audience = "raftsman"
	v := &Verifier{cfg: cfg}
	set, err := parseKeySet([]byte(keysOf(s.jwk(""))))
	if err == nil {
		err = v.adopt(set)
	}
	if err != nil {
		t.Fatal(err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	return ended, v
}

func TestExplain(t *testing.T) {
	s := newSigner("a", 1)
	ctx, v := offline(t, s, Config{Claim: "email", GroupsClaim: "groups", GroupsScopes: "teams"})
	f := func(token string, want ...string) {
		t.Helper()
		got := fmt.Sprint(v.Explain(ctx, token, now))
		if slices.ContainsFunc(want, func(part string) bool { return !strings.Contains(got, part) }) {
			t.Errorf("want %q in %s", want, got)
		}
	}
	f("opaque", "format failed")
	f(newSigner("b", 2).token(t, nil), "signature failed", "--oauth-ca")
	f(s.token(t, jwt.MapClaims{"iss": "issuer/", "aud": "account", "exp": 1}),
		"signature ok", `set --oauth-issuer to "issuer/"`, `add "account"`, "expired at 1970-01-01T00:00:01Z", `no claim "email"`)
	f(s.token(t, jwt.MapClaims{"iss": nil, "aud": nil, "exp": nil}), `no claim "iss"`, `no claim "aud"`, `no claim "exp"`)
	f(s.token(t, jwt.MapClaims{"aud": "issuer"}), "the provider's own API")
	f(s.token(t, jwt.MapClaims{"nbf": now.Unix() + 40}), "not valid before")
	f(s.token(t, jwt.MapClaims{"azp": "alice"}), "set --oauth-fallback-claim")
	f(s.token(t, jwt.MapClaims{"email": "al@example.com"}), "user warning", "does not call verified")
	f(s.token(t, jwt.MapClaims{"groups": []string{"a"}}), "groups warning", `lacks the scope "teams"`)
	f(s.token(t, jwt.MapClaims{"scope": "teams", "realm": map[string]any{"roles": []string{"a"}}}), "groups warning", "one of realm.roles")
	f(s.token(t, jwt.MapClaims{"groups": 7}), "groups failed")

	v.cfg = Config{GroupsClaim: "group", TrustMissingGroups: true}
	f(s.token(t, nil), "groups ok")
	f(s.token(t, jwt.MapClaims{"groups": []string{"a"}}), "groups warning", "no deny reaches them", "one of groups")
	f(s.token(t, jwt.MapClaims{"typ": "ID"}), "groups warning", "does not cover this ID token")
}

// Whatever a signed token says, a check fails exactly if the token is refused.
func FuzzExplain(f *testing.F) {
	s := newSigner("a", 1)
	ctx, v := offline(f, s, Config{Claim: "email", FallbackClaim: "sub", GroupsClaim: "realm.roles", GroupsScopes: "teams"})
	for _, changes := range []string{
		`{"email":"al@example.com","email_verified":true,"realm":{"roles":["a"]},"scp":["teams"]}`,
		`{"azp":"alice","nbf":1800000030,"aud":["raftsman"]}`, `{"azp":"alice","nbf":"soon"}`, `{"azp":"alice","exp":0}`,
		`{"email":"al@example.com","email_verified":[],"_claim_names":{"realm.roles":1}}`,
	} {
		f.Add(changes)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var changes jwt.MapClaims
		if json.Unmarshal([]byte(text), &changes) != nil {
			return
		}
		token := s.token(t, changes)
		_, err := v.Verify(ctx, token, now)
		findings := v.Explain(ctx, token, now)
		if failed := slices.ContainsFunc(findings, func(f Finding) bool { return f.Result == Failed }); failed != (err != nil) {
			t.Fatalf("Verify says %v, and Explain %v", err, findings)
		}
	})
}
