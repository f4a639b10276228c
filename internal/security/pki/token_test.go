package pki_test

import (
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/security/pki"
)

func TestTokens(t *testing.T) {
	a, expires := must(pki.NewAuthority("c", now)), now.Add(time.Hour).Truncate(time.Second)
	text := a.NewToken(expires)
	if got, err := pki.ParseToken(text); err != nil || got.Fingerprint != a.Fingerprint() || !got.Expires.Equal(expires) {
		t.Fatalf("got %+v, %v", got, err)
	}
	if err := a.CheckToken(text, expires.Add(-time.Second)); err != nil {
		t.Error(err)
	}
	refused := func(err error, want string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), pki.TokenPrefix) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	refused(a.CheckToken(text, expires), "expired")
	refused(must(pki.NewAuthority("c", now)).CheckToken(text, now), "current CA")
	refused(must(a.Rotate(2, now)).CheckToken(text, now), "current CA")
	for i := range text {
		refused(a.CheckToken(text[:i], now), "malformed")
		refused(a.CheckToken(text[:i]+string(text[i]^1)+text[i+1:], now), "join token")
	}
}

func FuzzParseToken(f *testing.F) {
	a, other := must(pki.NewAuthority("c", now)), must(pki.NewAuthority("c", now))
	other.Cert = a.Cert // the right fingerprint, and another key
	f.Add(other.NewToken(now.Add(time.Hour)))
	f.Fuzz(func(t *testing.T, text string) {
		if token, err := pki.ParseToken(text); err == nil && (len(token.Fingerprint) != 64 || !strings.HasPrefix(text, pki.TokenPrefix)) {
			t.Fatalf("got %+v", token)
		}
		if a.CheckToken(text, now) == nil {
			t.Fatal("the token is valid")
		}
	})
}
