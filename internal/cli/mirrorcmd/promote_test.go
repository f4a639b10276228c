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

// statusWith returns a status with the partition t/0.
func statusWith(state string, p report.Partition) report.Mirror {
	p.Topic = "t"
	s := report.Summary{States: map[report.State]int{p.State: 1}, AbortedTransactions: p.AbortedTransactions}
	return report.Mirror{Name: "old", State: state, Summary: s, Waiting: []string{"the source"},
		Topics: []report.Topic{{Name: "t", State: state, Summary: s, Partitions: []report.Partition{p}}}}
}

// promoteOn returns the command's output for a node whose status changes at the third poll.
func promoteOn(t *testing.T, before, after report.Mirror, flags ...string) (stdout, stderr string) {
	t.Helper()
	clitest.ClearEnv(t)
	var polls atomic.Int32
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && r.URL.RawQuery == "" {
			polls.Add(1)
		}
		m := before
		if polls.Load() > 2 {
			m = after
		}
		if err := json.NewEncoder(w).Encode(m); err != nil {
			t.Error(err)
		}
	}))
	defer node.Close()
	var out, errs strings.Builder
	cmd := New()
	cmdutil.BindProfile(cmd)
	cmd.SetOut(&out)
	cmd.SetErr(&errs)
	cmd.SetArgs(append([]string{"promote", "old", "--http", node.Listener.Addr().String()}, flags...))
	if err := cmd.ExecuteContext(t.Context()); err != nil || !strings.Contains(out.String(), "1 partition writable") {
		t.Fatalf("got %v after\n%s%s", err, &errs, &out)
	}
	return strings.Join(strings.Fields(out.String()), " "), errs.String()
}

func TestProducersMoveOnlyWhenThePromotionIsNear(t *testing.T) {
	f := func(want bool, change func(*report.Mirror)) {
		t.Helper()
		m := statusWith(promoting, report.Partition{State: report.Copying, Synced: true, Lag: new(int64(5)), LagSeconds: new(1.0)})
		change(&m)
		if _, said := promoteOn(t, m, statusWith(promoted, report.Partition{State: report.Promoted})); strings.Contains(said, "producers may now") != want {
			t.Errorf("got\n%s", said)
		}
	}
	f(true, func(m *report.Mirror) { m.Loss = report.Loss{{HoldsPromotion: true}, {Lasting: true}} })
	f(false, func(m *report.Mirror) { m.Loss = report.Loss{{HoldsPromotion: true, Lasting: true}} })
	f(false, func(m *report.Mirror) { m.Loss = report.Loss{{HoldsPromotion: true, Kind: report.LostTransactions}} })
	f(false, func(m *report.Mirror) { m.Loss, m.Waiting = report.Loss{}, nil })
	f(false, func(m *report.Mirror) { m.Loss, m.Refusing = report.Loss{}, 1 })
}

func TestPromotedTopicLeavesAReverseMirror(t *testing.T) {
	before := statusWith("sealed", report.Partition{State: report.Sealed})
	out, _ := promoteOn(t, before, report.Mirror{Name: "old", State: "running"}, "--force", "--yes", "--topics", "t")
	if !strings.Contains(out, "still the standby") || strings.Contains(out, "restart") {
		t.Errorf("got %s", out)
	}
}

func TestForcedPromotionListsTheLoss(t *testing.T) {
	before := statusWith("mirrored", report.Partition{State: report.Stalled})
	before.Loss = report.Loss{
		{Kind: report.LostOffsets, Topics: []string{"other", "t"}, Seconds: 40, Message: "billing"},
		{Kind: report.LostRecords, Topics: []string{"other"}, Message: "unselected"},
	}
	after := statusWith(promoted, report.Partition{State: report.Promoted, AbortedTransactions: 2, FirstAborted: new(int64(137))})
	out, warned := promoteOn(t, before, after, "--force", "--yes", "--topics", "t")
	if !strings.Contains(warned, "billing") || !strings.Contains(out, "group offsets 40s billing") || !strings.Contains(out, "t 0 2 137") || strings.Contains(out+warned, "unselected") {
		t.Errorf("got\n%s%s", warned, out)
	}
}

func TestPromotionNamesWhatItDoesNotWaitFor(t *testing.T) {
	before, after := statusWith(promoting, report.Partition{State: report.Copying}), statusWith(promoted, report.Partition{State: report.Promoted})
	before.Findings, after.Waiting = []report.Finding{{Code: report.ACLNotFollowed, Message: "a revocation"}, {Impact: report.ImpactListed, Message: "a setting"}}, nil
	if _, warned := promoteOn(t, before, after); !strings.Contains(warned, "a revocation") || !strings.Contains(warned, "a setting") {
		t.Errorf("got\n%s", warned)
	}
}

func TestPromotionNamesLocalACLs(t *testing.T) {
	before, after := statusWith(promoting, report.Partition{State: report.Copying}), statusWith(promoted, report.Partition{State: report.Promoted})
	before.Findings = []report.Finding{
		{Code: report.ACLLocal, Severity: report.Warning, Message: "User:revoked"},
		{Code: report.ACLLocal, Severity: report.Note, Message: "User:admin"},
	}
	if _, warned := promoteOn(t, before, after); !strings.Contains(warned, "User:revoked") || strings.Contains(warned, "User:admin") {
		t.Errorf("got\n%s", warned)
	}
}
