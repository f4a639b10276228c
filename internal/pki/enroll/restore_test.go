package enroll

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/pki"
	"github.com/raftsman/raftsman/internal/pki/tlsnet"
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
	all.Merge(Export{Revision: 7, State: State{Authority: &pki.Authority{Generation: 2}, Denied: []string{"Node:3", "User:b"}}})
	all.Merge(Export{Revision: 6, State: State{Authority: &pki.Authority{Generation: 1}}})
	all.Merge(Export{})
	if s := all.State; all.Revision != 7 || s.Authority.Generation != 2 || !slices.Equal(s.Denied, []string{"Node:3", "User:b"}) || s.HighestDeniedNode() != 3 {
		t.Errorf("merged %+v", all)
	}
}
