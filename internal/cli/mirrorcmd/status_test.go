package mirrorcmd

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/base/exitcode"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

func TestStatusOfManyPartitionsIsShort(t *testing.T) {
	m := report.Mirror{Name: "old", State: "running", Summary: report.Summary{
		States: map[report.State]int{report.Stalled: 9999, report.Halted: 1}, LastKnownLag: new(int64(12)), Missed: 3, Late: 4,
	}}
	for i := range 10000 {
		p := report.Partition{Topic: fmt.Sprint("t", i), State: report.Stalled, Leader: 3, Reason: "no file"}
		if i == 9000 {
			p.State, p.Reason = report.Halted, "truncated\x1b[2J"
		}
		m.Topics = append(m.Topics, report.Topic{Name: p.Topic, State: "mirrored", Summary: report.Summary{States: map[report.State]int{p.State: 1}}, Partitions: []report.Partition{p}})
		m.Loss = append(m.Loss, report.Lost{Kind: report.LostOffsets, Count: 1, Lasting: true, Message: "why"})
		m.Groups = append(m.Groups, report.Group{Name: fmt.Sprint("g", i), State: report.GroupReady})
		m.Findings = append(m.Findings, report.Finding{Severity: report.Note, Code: "skipped", Subject: p.Topic})
	}
	m.Groups[9000].State = report.GroupWaiting
	var out strings.Builder
	if err := output.RenderTo(&out, func(w io.Writer) { statusScreen(w, []report.Mirror{m}, false) }); err != nil {
		t.Fatal(err)
	}
	if lines := strings.Count(out.String(), "\n"); lines > 80 || strings.Contains(out.String(), "\x1b") {
		t.Fatalf("%d lines, or a control character", lines)
	}
	for _, want := range []string{
		"lag unknown (last known: 12)", "progress unknown", "rate unknown", "time left unknown", "missed 3 offsets", "late 4 offsets",
		"t9000 mirrored 1 halted", "halted t9000/0: truncated", "raftsman mirror recopy", "stalled 9994 more",
		"t0/0: no file (on node 3)", "g9000 waiting no", "g0 ready yes", "9995 more of the kind skipped",
		"failover loses the last offsets of 10000 groups", "group offsets - why",
	} {
		if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
			t.Errorf("no %q in\n%s", want, &out)
		}
	}
}

func TestEachHaltHasItsRemedy(t *testing.T) {
	var known []report.Partition
	for i := range int32(7) {
		known = append(known, report.Partition{Topic: "a", Partition: i, State: report.Halted, Reason: "truncated", Remedy: "recopy"})
	}
	known = append(known, report.Partition{Topic: "b", State: report.Halted, Reason: "recreated", Remedy: "delete"})
	m := report.Mirror{Name: "old", Summary: report.Summary{States: map[report.State]int{report.Halted: len(known)}}}
	var out strings.Builder
	err := output.RenderTo(&out, func(w io.Writer) { problemLines(w, m, known, false, report.Halted, "") })
	const want = "halted a/4: truncated do: recopy halted b/0: recreated do: delete halted 2 more"
	if err != nil || !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
		t.Errorf("no %q in\n%s%v", want, &out, err)
	}
}

func TestStatusExitCode(t *testing.T) {
	f := func(want int, mirrors ...report.Mirror) {
		t.Helper()
		if got := exitcode.Of(verdict(mirrors)); got != want {
			t.Errorf("got %d, want %d", got, want)
		}
	}
	in := func(s report.State) report.Mirror {
		return report.Mirror{Summary: report.Summary{States: map[report.State]int{s: 1}}}
	}
	f(0, in(report.Copying), in(report.Paused))
	f(0, report.Mirror{State: promoted, SourceError: "down"})
	f(1, report.Mirror{SourceError: "down"})
	f(1, in(report.Stalled), in(report.Copying))
	f(1, report.Mirror{Summary: report.Summary{Late: 1}})
	f(1, report.Mirror{Summary: report.Summary{Missed: 1}})
	f(0, report.Mirror{Loss: report.Loss{{Lasting: true}}})
	f(1, report.Mirror{Loss: report.Loss{{Stuck: true}}})
	f(3, in(report.Stalled), in(report.Halted))
	f(3, report.Mirror{Findings: []report.Finding{{Severity: report.Error}}})
}

func TestProgressIsNeverRoundedUp(t *testing.T) {
	if got := progress(report.Summary{Copied: 1 << 60, Lag: new(int64(1))}); got != "99%" {
		t.Errorf("got %s", got)
	}
}
