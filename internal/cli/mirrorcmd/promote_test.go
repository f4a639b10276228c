package mirrorcmd

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/raftsman/raftsman/internal/cli/cmdutil"
	"github.com/raftsman/raftsman/internal/mirror/report"
	"github.com/raftsman/raftsman/internal/testkit/clitest"
)

func TestProducersMoveOnlyWithASmallLag(t *testing.T) {
	clitest.ClearEnv(t)
	f := func(topicState string, lag *int64, lagSeconds float64, want bool) {
		t.Helper()
		var requests atomic.Int32
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			m := report.Mirror{State: promoting, Topics: []report.Topic{{Name: "t", State: topicState}}}
			m.Summary = report.Summary{States: map[report.State]int{report.Copying: 1}, Lag: lag, LagSeconds: &lagSeconds}
			if requests.Add(1) > 3 { // after a status, the promotion and another status
				m.State, m.Topics[0].State, m.States, m.Lag = promoted, promoted, map[report.State]int{report.Promoted: 1}, new(int64)
			}
			if err := json.NewEncoder(w).Encode(m); err != nil {
				t.Error(err)
			}
		}))
		defer node.Close()
		var out strings.Builder
		cmd := New()
		cmdutil.BindProfile(cmd)
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		cmd.SetArgs([]string{"promote", "old", "--http", node.Listener.Addr().String()})
		err := cmd.ExecuteContext(t.Context())
		if err != nil || strings.Contains(out.String(), "producers may now") != want || !strings.Contains(out.String(), "1 partition writable") {
			t.Errorf("got %v after\n%s", err, &out)
		}
	}
	f(promoting, new(int64(5)), 1, true)
	f(promoting, new(int64(5)), 600, false)
	f(promoting, nil, 0, false)
	f("mirrored", new(int64), 0, false)
}
