package mirror

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

// fixedCopies has partitions by mirror.
type fixedCopies map[string][]report.Partition

func (c fixedCopies) Mirrors() []string                         { return slices.Sorted(maps.Keys(c)) }
func (c fixedCopies) Partitions(name string) []report.Partition { return slices.Clone(c[name]) }
func (c fixedCopies) CopiedBytes(string) int64                  { return 100 }

func copyingWithLag(offsets int64, seconds float64, synced bool) report.Partition {
	return report.Partition{State: report.Copying, Lag: &offsets, LagSeconds: &seconds, Synced: synced}
}

// watch returns a function that waits, and describes what a board then reports of h.
func watch(h *HealthCheck) func(after time.Duration) string {
	var b jobs.Board
	b.Watch(func() []jobs.Problem { return h.Problems(nil, nil) })
	return func(after time.Duration) string {
		time.Sleep(after)
		var all []string
		for _, p := range b.Problems() {
			all = append(all, fmt.Sprintf("{%s %s %s %d %d %v %d}", strings.TrimPrefix(p.Name, "mirror-"), p.Mirror, p.Cause, p.Seconds, p.Amount, p.Partitions, p.More))
		}
		return fmt.Sprint(all)
	}
}

func TestHealthOfPartition(t *testing.T) { synctest.Test(t, testHealthOfPartition) }

func testHealthOfPartition(t *testing.T) {
	h := HealthCheck{Latest: func() []report.Mirror { return nil }}
	problems := watch(&h)
	f := func(after time.Duration, p report.Partition, want string) {
		t.Helper()
		p.Topic = "t"
		h.Copies = fixedCopies{"m": {p}}
		if got := problems(after); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	stalled := report.Partition{State: report.Stalled, Reason: "refused"}
	f(0, report.Partition{State: report.Starting}, "[]")
	f(29*time.Second, stalled, "[]")
	f(time.Second, stalled, "[{stalled m refused 30 0 [t/0] 0}]")
	f(time.Second, report.Partition{State: report.Starting}, "[{stalled m the source has not responded 31 0 [t/0] 0}]")
	f(0, copyingWithLag(7, 900, false), "[]")
	f(0, stalled, "[]") // the grace period starts again
	f(time.Hour, report.Partition{State: report.Paused}, "[]")
	f(0, report.Partition{State: report.Sealed}, "[]")
	f(time.Hour, report.Partition{State: report.Sealed}, "[]")
	f(0, copyingWithLag(7, 300, true), "[]")
	f(0, copyingWithLag(7, 301, true), "[{lagging m  301 7 [t/0] 0}]")
	f(0, report.Partition{State: report.Halted, Reason: "truncated", Missed: 4}, "[{halted m truncated 0 0 [t/0] 0} {missed-offsets m  0 4 [t/0] 0}]")
	f(0, report.Partition{State: report.Promoted, Missed: 4}, "[]")
}

func TestHealthNamesTheRemedyOfAHalt(t *testing.T) {
	var r healthRound
	if r.checkPartition("m", report.Partition{State: report.Halted, Remedy: "delete it", Missed: 1}); r[0].Advice != "delete it" || !strings.HasPrefix(r[0].Remedy, "$ADVICE") {
		t.Errorf("got %+v", r)
	}
}

func TestHealthOfController(t *testing.T) { synctest.Test(t, testHealthOfController) }

func testHealthOfController(t *testing.T) {
	m := report.Mirror{Name: "m", SourceError: "refused", Findings: []report.Finding{
		{Severity: report.Warning, Message: "skipped"}, {Severity: report.Error, Subject: "t", Message: "exists"},
	}}
	h := HealthCheck{Copies: fixedCopies{}, Latest: func() []report.Mirror { return []report.Mirror{m} }}
	problems := watch(&h)
	f := func(state string, late int64, want string) {
		t.Helper()
		m.State, m.Late = state, late
		if got := problems(time.Minute); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	f("running", 0, "[{incomplete m t: exists 0 0 [] 0}]")
	f("promoting", 0, "[{incomplete m t: exists 0 0 [] 0} {source-unreachable m refused 60 0 [] 0}]")
	f("paused", 0, "[]")
	f("promoted", 3, "[{late-records m  0 3 [] 0}]")
	m.SourceError, m.Findings = "", nil
	f("running", 0, "[]")
	m.Loss = report.Loss{{Lasting: true}, {Kind: report.LostUnknown, Topics: []string{"t"}, Stuck: true}, {Kind: report.LostACLs, Stuck: true, Message: "withheld"}}
	f("running", 0, "[]")
	f("running", 0, "[{incomplete m withheld 60 0 [] 0}]")
	m.Loss = m.Loss[:2]
	f("running", 0, "[]")
}
