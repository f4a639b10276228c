package clitest

import (
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
)

// DeadAddr is an address where nobody listens.
func DeadAddr(t *testing.T) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	return ln.Addr().String()
}

func DecommissionStep(state cluster.OpState, done int, reason string) cluster.Op {
	at := time.Date(2026, 11, 21, 12, 0, 0, 0, time.UTC)
	op := cluster.Op{Kind: cluster.OpDrain, Node: 2, State: state, Reason: reason, Created: &at, Started: &at}
	if done >= 0 {
		op.Progress = &cluster.Progress{Done: done, Total: 4, EstimateSeconds: int64(4-done) * 10}
	}
	if state.Final() {
		end := at.Add(40 * time.Second)
		op.Finished = &end
	}
	return op
}

// ClearEnv hides the variables and profiles of whoever runs the tests.
func ClearEnv(t *testing.T) {
	t.Helper()
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	for _, kv := range os.Environ() {
		name, _, _ := strings.Cut(kv, "=")
		if strings.HasPrefix(name, "RAFTSMAN_") || strings.HasPrefix(name, "ETCDCTL_") {
			t.Setenv(name, "") // restores it after the test
			if err := os.Unsetenv(name); err != nil {
				t.Fatal(err)
			}
		}
	}
}
