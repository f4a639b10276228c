package profile_test

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/client/profile"
)

func write(t *testing.T, dir, name, text string) string {
	t.Helper()
	name = filepath.Join(dir, name)
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestRead(t *testing.T) {
	dir := t.TempDir()
	secret := write(t, dir, "secret", "\xef\xbb\xbf open sesame \r\n")
	got, err := profile.Read(write(t, dir, "p.yaml",
		"\xef\xbb\xbfbrokers: a:1, b:2\r\nhttp: [c:3]\r\nca: ca.pem\r\nmechanism: plain\r\nuser: 007\r\npassword-file: secret\r\n"))
	want := profile.Profile{
		Brokers: []string{"a:1", "b:2"}, HTTP: []string{"c:3"}, CA: filepath.Join(dir, "ca.pem"),
		Mechanism: "PLAIN", User: "007", Password: " open sesame ", PasswordFile: secret,
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestErrorsQuoteNoPassword(t *testing.T) {
	dir := t.TempDir()
	f := func(text, want string) {
		t.Helper()
		if _, err := profile.Read(write(t, dir, "p.yaml", text)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cr") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	f("user: a\npasword: s3cret", "p.yaml: line 2: unknown setting pasword")
	f("s3cret", "line 1: invalid YAML")
	f("a`s3cret", "line 1: invalid YAML")
	f("password: *s3cret", "quote values")
	f("password: !!int s3cret", "quote values")
	f("password: !s3cret [a]", "quote values")
	f("{password:s3cret}", "NAME: VALUE")
	f("user: a\ntls: s3cret", "line 2")
	f("mechanism: s3cret", "use SCRAM-SHA-512")
	f("password: s3cret\ncert: c.pem", "cert and key together")
}

func TestTokenFileIsReadEachTime(t *testing.T) {
	dir := t.TempDir()
	p := profile.Profile{TokenFile: filepath.Join(dir, "token")}
	for _, token := range []string{"one", "two"} {
		write(t, dir, "token", token+"\n")
		if got, err := p.Authorization(); got != "Bearer "+token || err != nil {
			t.Errorf("got %q, %v", got, err)
		}
	}
}
