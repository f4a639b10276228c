package torture

import (
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/torture/check"
	"github.com/raftsman/raftsman/internal/torture/history"
)

// probedNode starts one node. The function that it returns ends the history and judges it.
func probedNode(t *testing.T, cfg LocalConfig) (*accessProber, func() *check.Report) {
	t.Helper()
	cfg.Nodes, cfg.Dir, cfg.Version, cfg.Logger = 1, t.TempDir(), "test", slog.New(slog.DiscardHandler)
	cluster, err := Local(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := cluster.Close(); err != nil {
			t.Error(err)
		}
	})
	r, checker := &run{Config: Config{Recovery: time.Minute}, target: cluster}, check.New()
	if err := r.logIn(); err != nil {
		t.Fatal(err)
	}
	if r.hist, err = history.New(filepath.Join(cfg.Dir, "history.jsonl"), history.Header{}, checker.Add); err != nil {
		t.Fatal(err)
	}
	a := &accessProber{run: r, cluster: cluster.(*local), valid: r.operatorProfile, timeout: time.Minute}
	return a, func() *check.Report {
		closeKept(a.kept)
		if err := r.hist.Close(); err != nil {
			t.Fatal(err)
		}
		return checker.Finish()
	}
}

func TestProbesDetectAnOpenCluster(t *testing.T) {
	a, finish := probedNode(t, LocalConfig{})
	a.cluster.net.runsAs(1, os.Getpid())
	a.kept = map[nodePort]*keptConn{}
	want := map[[2]string]bool{}
	for _, port := range a.ports() {
		want[[2]string{port.protocol.name, "no login, plaintext"}] = true
		if port.protocol.nodesOnly {
			continue
		}
		conn, err := a.open(t.Context(), port, a.revoked)
		if err != nil {
			t.Fatal(err)
		}
		a.kept[port] = &keptConn{Conn: conn, pid: os.Getpid()}
		want[[2]string{port.protocol.name, "revoked, open connection"}] = true
	}
	a.round(t.Context())
	report := finish()
	for row := range want {
		if !slices.Contains(report.Access, check.Access{Port: row[0], Client: row[1], Attempts: 1, Served: 1}) {
			t.Errorf("%q was not served: %+v", row, report.Access)
		}
	}
	if len(report.Violations) < len(want) || report.Violations[0].Kind != "unauthorized-access" {
		t.Errorf("violations: %+v", report.Violations)
	}
}

func TestProbesAreRefusedByASecuredCluster(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts several processes")
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	a, finish := probedNode(t, LocalConfig{Program: self, Secure: true})
	if err := a.revokeUser(t.Context()); err != nil {
		t.Fatal(err)
	}
	report := finish()
	if len(report.Access) != 21 || !report.Valid() {
		t.Errorf("%+v", report)
	}
	for _, row := range report.Access {
		if control := row.Client == history.Control; control && row.Served != 1 || !control && row.Refused != 1 {
			t.Errorf("%+v", row)
		}
	}
}

func TestListensAt(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	for pid, want := range map[int]bool{os.Getpid(): true, 0: false} {
		if listensAt(pid, ln.Addr().String()) != want {
			t.Errorf("process %d: want %t", pid, want)
		}
	}
}
