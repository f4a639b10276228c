package enroll

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

func TestPreparedDirectory(t *testing.T) {
	expect := func(err error, want string) {
		t.Helper()
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Fatalf("got %v, want %q", err, want)
		}
	}
	dataDir := t.TempDir()
	open := func(o Options) error {
		o.Dir, o.Logger = DirOf(dataDir), slog.New(slog.DiscardHandler)
		_, err := Open(t.Context(), o)
		return err
	}
	ca, err := pki.NewAuthority("shop", time.Now())
	expect(err, "")
	withoutCA, withCA := Restore{Backup: "1"}, Restore{Backup: "2", State: State{Authority: ca}}
	expect(withoutCA.Prepare(dataDir), "")
	expect(open(Options{Cluster: "shop", Bootstrap: true}), "give --tls-cert")
	expect(withCA.Prepare(dataDir), "")
	expect(open(Options{Cluster: "shop"}), "give --bootstrap")
	expect(open(Options{Cluster: "default", Bootstrap: true}), "give --cluster shop")
	expect(open(Options{Cluster: "shop", Bootstrap: true, Files: tlsnet.Files{Cert: "own.pem"}}), "omit --tls-cert")
	expect(open(Options{Cluster: "shop", Bootstrap: true}), "")
	expect(withoutCA.Prepare(dataDir), "is not empty")
	expect(withCA.Prepare(dataDir), "")
	expect(pki.WriteFile(DirOf(dataDir).marker(), nil), "")
	expect(withCA.Prepare(dataDir), "is not empty")
}

func TestMergeExports(t *testing.T) {
	all := Export{Revision: 5, State: State{Denied: []string{"User:b"}}}
	all.Merge(2, Export{Revision: 7, State: State{Access: cluster.Access{Users: map[string]auth.User{"new": {}}}, SuperUsers: []string{"User:ops"}, Authority: &pki.Authority{Generation: 2}, Denied: []string{"Node:3", "User:b"}}})
	all.Merge(2, Export{Revision: 6, State: State{Authority: &pki.Authority{Generation: 1}}})
	all.Merge(2, Export{})
	if s := all.State; all.Revision != 7 || len(s.Users) != 1 || len(s.Warnings) != 1 || s.Authority.Generation != 2 || !slices.Equal(s.Denied, []string{"Node:3", "User:b"}) || s.HighestDeniedNode() != 3 {
		t.Errorf("merged %+v", all)
	}
}

func TestExportRefusals(t *testing.T) {
	if _, err := (&Export{BuiltInCA: true}).Encode(); err == nil {
		t.Error("a state without the CA's key was encoded")
	}
	if _, err := new(Service).Export(auth.WithCaller(t.Context(), auth.Caller{Role: auth.Node}), struct{}{}); err == nil {
		t.Error("a node exported the state")
	}
}

// The denials are in the configured file before the embedded etcd starts, also behind a link.
func TestRestoreFillsDenyFile(t *testing.T) {
	dataDir, target, link := t.TempDir(), filepath.Join(t.TempDir(), "deny"), filepath.Join(t.TempDir(), "link")
	ca, err := pki.NewAuthority("shop", time.Now())
	r := Restore{Backup: "1", State: State{Authority: ca, Denied: []string{"User:new"}}}
	if err := errors.Join(err, r.Prepare(dataDir), os.WriteFile(target, []byte("User:old"), 0o600), os.Symlink(target, link)); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(t.Context(), Options{Dir: DirOf(dataDir), Cluster: "shop", Bootstrap: true, DenyFile: link, Logger: slog.New(slog.DiscardHandler)}); err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(target); !slices.Equal(strings.Fields(string(text)), []string{"User:old", "User:new"}) {
		t.Errorf("the deny file has %q, %v", text, err)
	}
}
