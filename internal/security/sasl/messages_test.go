package sasl_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/security/sasl"
)

func checker(t *testing.T, parse func([]byte) (string, string, error)) func(message, name, secret string, want error) {
	return func(message, name, secret string, want error) {
		t.Helper()
		if gotName, gotSecret, err := parse([]byte(message)); gotName != name || gotSecret != secret || !errors.Is(err, want) {
			t.Errorf("%q: %q, %q, %v", message, gotName, gotSecret, err)
		}
	}
}

func TestParsePlain(t *testing.T) {
	f := checker(t, sasl.ParsePlain)
	f("\x00alice\x00secret", "alice", "secret", nil)
	f("alice\x00alice\x00secret", "alice", "secret", nil)
	f("admin\x00alice\x00secret", "", "", sasl.ErrAuthorization)
	f("\x00alice\x00", "", "", sasl.ErrMalformed)
	f("\x00\x00secret", "", "", sasl.ErrMalformed)
	f("\x00alice\x00secret\x00", "", "", sasl.ErrMalformed)
}

func TestParseBearer(t *testing.T) {
	f := checker(t, sasl.ParseBearer)
	f("n,,\x01auth=Bearer a.b.c\x01\x01", "", "a.b.c", nil)
	f("n,a=x=2Cy,\x01host=h\x01auth=bearer  a.b.c\x01trace=1\x01\x01", "x,y", "a.b.c", nil)
	f("n,,\x01auth=Basic abc\x01\x01", "", "", sasl.ErrMalformed)
	f("n,,\x01auth=Bearer \x01\x01", "", "", sasl.ErrMalformed)
	f("n,,\x01auth=Bearer a.b.c\x01", "", "", sasl.ErrMalformed)
	f("\x01", "", "", sasl.ErrMalformed)
}

func FuzzPlain(f *testing.F) {
	f.Add("alice\x00alice\x00secret")
	f.Fuzz(func(t *testing.T, message string) {
		user, password, err := sasl.ParsePlain([]byte(message))
		if rest := "\x00" + user + "\x00" + password; err == nil && (user == "" || password == "" || message != rest && message != user+rest) {
			t.Fatalf("user %q, password %q", user, password)
		}
	})
}

func FuzzBearer(f *testing.F) {
	f.Add("n,a=alice,\x01host=h\x01auth=Bearer a.b.c\x01\x01")
	f.Fuzz(func(t *testing.T, message string) {
		_, token, err := sasl.ParseBearer([]byte(message))
		if err == nil && (token == "" || strings.Contains(token, "\x01") || !strings.Contains(message, " "+token+"\x01")) {
			t.Fatalf("token %q", token)
		}
	})
}
