package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
)

func TestHealthWaits(t *testing.T) {
	clitest.ClearEnv(t)
	var degraded atomic.Int32 // responses that are left
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		state := "healthy"
		if degraded.Add(-1) >= 0 {
			state = "degraded"
		}
		fmt.Fprintf(w, `{"state":%q}`, state)
	}))
	defer node.Close()
	for flag, want := range map[string]string{"--timeout=0": "healthy", "--timeout=1ms": "degraded", "--timeout=1h": "healthy", "--output=table": "degraded"} {
		degraded.Store(3)
		out, err := execute(t, "cluster", "health", "--http", node.URL, flag)
		if !strings.Contains(out, want) || (err == nil) != (want == "healthy") {
			t.Errorf("%s: %q, %v", flag, out, err)
		}
	}
}

func TestHealthWithoutAReportClaimsNoState(t *testing.T) {
	clitest.ClearEnv(t)
	for _, status := range []int{http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusServiceUnavailable, http.StatusOK} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			fmt.Fprint(w, "{}")
		}))
		out, err := execute(t, "cluster", "health", "--http", node.URL)
		node.Close()
		if out != "" || exitcode.Of(err) != exitcode.Unfinished {
			t.Errorf("status %d: %q, exit code %d: %v", status, out, exitcode.Of(err), err)
		}
	}
}
