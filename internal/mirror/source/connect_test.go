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
