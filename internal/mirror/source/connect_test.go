package source

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
)

func TestCredentialsAreOnlyForTheirBrokers(t *testing.T) {
	c := Connector{CredentialsDir: t.TempDir()}
	if err := os.WriteFile(filepath.Join(c.CredentialsDir, "old.yaml"), []byte("brokers: a:1,b:1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Profile(cluster.Mirror{Credentials: "old", From: []string{"b:1"}}); err != nil {
		t.Error(err)
	}
	if _, err := c.Profile(cluster.Mirror{Credentials: "old", From: []string{"a:1", "b:2"}}); err == nil || !strings.Contains(err.Error(), "not meant for b:2") {
		t.Errorf("another address: %v", err)
	}
}

func TestPrincipalIsTheProfilesUser(t *testing.T) {
	c := Connector{CredentialsDir: t.TempDir()}
	const profile = "brokers: a:1\ntls: true\nmechanism: PLAIN\nuser: mirror\npassword: m\n"
	if err := os.WriteFile(filepath.Join(c.CredentialsDir, "k.yaml"), []byte(profile), 0o600); err != nil {
		t.Fatal(err)
	}
	named := c.Principal(cluster.Mirror{Credentials: "k", From: []string{"a:1"}})
	if anonymous := c.Principal(cluster.Mirror{}); named != "User:mirror" || anonymous != "" {
		t.Errorf("got %q and %q", named, anonymous)
	}
}
