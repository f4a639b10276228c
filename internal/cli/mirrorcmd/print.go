package mirrorcmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/raftsman/raftsman/internal/base/textio"
	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

const (
	unknown       = "unknown"
	shownRows     = 15 // of a table
	shownProblems = 5  // partitions, or findings with one code
)

// linef writes a line whose values may come from the source.
func linef(w io.Writer, format string, args ...any) {
	fmt.Fprintln(w, textio.Printable(fmt.Sprintf(format, args...)))
}

func number(n *int64) string {
	if n == nil {
		return unknown
	}
	return strconv.FormatInt(*n, 10)
}

func size(n *int64) string {
	if n == nil {
		return unknown
	}
	return health.Size(*n)
}

func seconds(s *float64) string {
	if s == nil {
		return unknown
	}
	return units.SpanSeconds(*s)
}

// descending puts unknown figures first, and then the largest.
func descending(a, b *int64) int {
	most := new(int64(1<<63 - 1))
	return cmp.Compare(*cmp.Or(b, most), *cmp.Or(a, most))
}

// section writes a table of up to limit rows, unless it is empty.
func section[T any](w io.Writer, rows []T, limit int, heading []string, row func(T)) {
	if len(rows) == 0 {
		return
	}
	fmt.Fprintln(w)
	output.Heading(w, heading...)
	for _, r := range rows[:min(len(rows), limit)] {
		row(r)
	}
	if len(rows) > limit {
		linef(w, "and %d more: use -o json", len(rows)-limit)
	}
}

func hasError(findings []report.Finding) bool {
	return slices.ContainsFunc(findings, func(f report.Finding) bool { return f.Severity == report.Error })
}

// findingLines writes a few findings of each code, the worst first. forAll is the flag that shows the rest.
func findingLines(w io.Writer, findings []report.Finding, forAll string) {
	ranks := []report.Severity{report.Error, report.Warning, report.Note}
	findings = slices.SortedStableFunc(slices.Values(findings), func(a, b report.Finding) int {
		return cmp.Or(slices.Index(ranks, a.Severity)-slices.Index(ranks, b.Severity), cmp.Compare(a.Code, b.Code))
	})
	for len(findings) > 0 {
		first, n := findings[0], 1
		for n < len(findings) && findings[n].Code == first.Code && findings[n].Severity == first.Severity {
			n++
		}
		tone := output.Note
		switch first.Severity {
		case report.Error:
			tone = output.Bad
		case report.Warning:
			tone = output.Warn
		}
		for _, f := range findings[:min(n, shownProblems)] {
			output.Cells(w, tone(string(f.Severity)), strings.TrimPrefix(f.Subject+": "+f.Message, ": "))
		}
		if n > shownProblems {
			output.Cells(w, "", fmt.Sprintf("and %d more of the kind %s: use %s", n-shownProblems, first.Code, forAll))
		}
		findings = findings[n:]
	}
}

// leftOutLines names what the source has, and the mirror does not copy.
func leftOutLines(w io.Writer, all report.LeftOut) {
	for _, line := range all.Lines() {
		linef(w, "%s", line)
	}
}
