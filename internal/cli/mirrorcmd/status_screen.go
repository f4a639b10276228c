package mirrorcmd

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/raftsman/raftsman/internal/cli/output"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

// States of mirrors and of their topics.
const (
	promoting = string(cluster.TopicPromoting)
	promoted  = string(cluster.TopicPromoted)
	sealed    = string(cluster.TopicSealed)
)

func statusScreen(w io.Writer, mirrors []report.Mirror, partitions bool) {
	if len(mirrors) == 0 {
		fmt.Fprintln(w, "no mirrors; see raftsman mirror create --help")
	}
	for i, m := range mirrors {
		if i > 0 {
			fmt.Fprintln(w)
		}
		summaryLines(w, m)
		topicTable(w, m.Topics)
		var known []report.Partition
		for _, t := range m.Topics {
			known = append(known, t.Partitions...)
		}
		if partitions {
			section(w, known, len(known), []string{"TOPIC", output.Essential("PARTITION"), output.Minor("LEADER"), output.Essential("STATE"), output.Minor("START"), "END", "SOURCE-END", output.Essential("LAG"), output.Essential("REASON")}, func(p report.Partition) {
				behind := number(p.Lag)
				if p.State == report.Promoted || p.State == report.Sealed {
					behind = "-"
				}
				output.Cells(w, p.Topic, p.Partition, p.Leader, p.State, p.Start, p.End, number(p.SourceEnd), behind, output.OrDash(p.Reason))
			})
			abortedTable(w, abortedIn(known))
		}
		groupTable(w, m.Groups)
		lossTable(w, m.Loss.Where(func(e report.Lost) bool { return e.Lasting }), shownProblems)
		section(w, m.SettingsLoss, shownProblems, []string{"AFTER A PROMOTION"}, func(e report.Lost) { output.Cells(w, e.Message) })
		problemLines(w, m, known, partitions, report.Halted, "the remedy depends on the cause, and raftsman mirror recopy is only one; see Halts in docs/reference/mirrors.md")
		problemLines(w, m, known, partitions, report.Stalled, "remove the cause; copying continues by itself")
		if len(m.Findings) > 0 {
			fmt.Fprintln(w)
			findingLines(w, m.Findings, "-o json")
		}
		if len(m.LeftOut) > 0 {
			fmt.Fprintln(w)
			leftOutLines(w, m.LeftOut)
		}
	}
}

func summaryLines(w io.Writer, m report.Mirror) {
	linef(w, "mirror %s from %s is %s", m.Name, strings.Join(m.From, ","), m.State)
	if text := switchState(m); text != "" {
		output.Cells(w, "switch", text)
	}
	if m.SourceError != "" {
		output.Cells(w, "source", output.Bad(m.SourceError))
	}
	output.Cells(w, "topics", fmt.Sprintf("%d, matching %s", len(m.Topics), cmp.Or(strings.Join(m.Patterns, ","), "*")))
	if len(m.Exclude) > 0 {
		output.Cells(w, "excluded", strings.Join(m.Exclude, ","))
	}
	output.Cells(w, "partitions", counts(m.States))
	copies := m.State != promoted && m.State != sealed
	if copies {
		output.Cells(w, "progress", progress(m.Summary)+", "+output.Plural(m.Copied, "offset", "offsets")+" copied")
		output.Cells(w, "lag", lag(m.Summary))
		rate := unknown
		if m.OffsetsPerSecond != nil {
			rate = fmt.Sprintf("%.0f offsets/s", *m.OffsetsPerSecond)
		}
		output.Cells(w, "rate", rate)
		output.Cells(w, "time left", seconds(m.SecondsLeft))
		output.Cells(w, "failover loses", failoverSummary(m))
	}
	groups := make(map[report.GroupState]int)
	for _, g := range m.Groups {
		groups[g.State]++
	}
	if !m.GroupsUnknown {
		output.Cells(w, "groups", counts(groups))
	} else if copies {
		output.Cells(w, "groups", unknown)
	}
	for _, what := range m.Waiting[:min(len(m.Waiting), shownProblems)] {
		output.Cells(w, "waiting", what)
	}
	if m.Missed > 0 {
		output.Cells(w, "missed", output.Bad(output.Plural(m.Missed, "offset", "offsets")+" that the source removed before the copy; raise its retention, or --rate"))
	}
	if m.Late > 0 {
		output.Cells(w, "late", output.Bad(output.Plural(m.Late, "offset", "offsets")+" only at the source, which promoted topics do not copy; stop the producers there"))
	}
	if m.AbortedTransactions > 0 {
		output.Cells(w, "aborted", output.Plural(m.AbortedTransactions, "open transaction", "open transactions")+", by the promotion; --partitions shows the first offsets")
	}
}

// switchState is "" unless a switch explains the mirror's state.
func switchState(m report.Mirror) string {
	switch state := cluster.SwitchState(m.Switch.State); {
	case m.State == sealed:
		return fmt.Sprintf("writes are stopped here; on the other cluster, raftsman mirror switch %s finishes it, or undoes it with --cancel", m.Switch.Peer)
	case m.State == promoted && (state == cluster.SwitchPrepared || state == cluster.SwitchSealed):
		return "this cluster is the primary; the mirror keeps its settings for the next switch"
	case state == cluster.SwitchPrepared:
		return fmt.Sprintf("this cluster is becoming the primary; raftsman mirror switch %s finishes it, or undoes it with --cancel", m.Name)
	}
	return ""
}

func counts[S ~string](states map[S]int) string {
	var parts []string
	for _, state := range slices.Sorted(maps.Keys(states)) {
		if states[state] > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", states[state], state))
		}
	}
	return cmp.Or(strings.Join(parts, ", "), "none")
}

// progress is 100% only without lag.
func progress(s report.Summary) string {
	switch {
	case s.Lag == nil:
		return unknown
	case *s.Lag == 0:
		return "100%"
	}
	return fmt.Sprintf("%d%%", min(99, int(100*float64(s.Copied)/float64(s.Copied+*s.Lag))))
}

func lag(s report.Summary) string {
	switch {
	case s.Lag == nil && s.LastKnownLag != nil:
		return fmt.Sprintf("%s (last known: %d)", unknown, *s.LastKnownLag)
	case s.Lag != nil && *s.Lag > 0 && s.LagSeconds != nil:
		return fmt.Sprintf("%d (%s behind)", *s.Lag, seconds(s.LagSeconds))
	}
	return number(s.Lag)
}

func topicTable(w io.Writer, topics []report.Topic) {
	topics = slices.SortedStableFunc(slices.Values(topics), func(a, b report.Topic) int {
		return cmp.Or(b.States[report.Halted]-a.States[report.Halted], b.States[report.Stalled]-a.States[report.Stalled],
			cmp.Compare(b.Missed+b.Late, a.Missed+a.Late), descending(a.Lag, b.Lag))
	})
	section(w, topics, shownRows, []string{"TOPIC", output.Essential("STATE"), output.Minor("PARTITIONS"), "PROGRESS", "LAG", "MISSED", "LATE"}, func(t report.Topic) {
		done, behind := progress(t.Summary), lag(t.Summary)
		if t.State == promoted || t.State == sealed {
			done, behind = "-", "-"
		}
		output.Cells(w, t.Name, t.State, counts(t.States), done, behind, t.Missed, t.Late)
	})
}

func groupTable(w io.Writer, groups []report.Group) {
	order := []report.GroupState{report.GroupAhead, report.GroupWaiting, report.GroupFollowing, report.GroupReady, report.GroupMoved}
	groups = slices.SortedStableFunc(slices.Values(groups), func(a, b report.Group) int {
		return slices.Index(order, a.State) - slices.Index(order, b.State)
	})
	section(w, groups, shownRows, []string{"GROUP", "STATE", output.Essential("MAY-MOVE"), output.Essential("REASON")}, func(g report.Group) {
		move := output.Warn("no")
		switch g.State {
		case report.GroupReady:
			if move = output.Good("yes"); g.Share {
				g.Reason = cmp.Or(g.Reason, "share group: records above its start offsets may be delivered again")
			}
		case report.GroupMoved, report.GroupAhead:
			move = output.Note("-")
		case report.GroupFollowing:
			g.Reason = cmp.Or(g.Reason, "stop its consumers at the source first")
		}
		output.Cells(w, g.Name, g.State, move, output.OrDash(g.Reason))
	})
}

// problemLines writes the reasons of a few partitions in one state for each remedy, and that remedy.
// It leaves out all but a few remedies unless all is set.
func problemLines(w io.Writer, m report.Mirror, known []report.Partition, all bool, state report.State, fallback string) {
	if m.States[state] == 0 {
		return
	}
	var remedies []string
	examples, more := make(map[string][]report.Partition), m.States[state]
	for _, p := range known {
		remedy := cmp.Or(p.Remedy, fallback)
		n := len(examples[remedy])
		if p.State != state || n == shownProblems || n == 0 && len(remedies) >= shownProblems && !all {
			continue
		}
		if n == 0 {
			remedies = append(remedies, remedy)
		}
		examples[remedy], more = append(examples[remedy], p), more-1
	}
	fmt.Fprintln(w)
	for _, remedy := range remedies {
		for _, p := range examples[remedy] {
			if state == report.Stalled && p.Leader > 0 { // the cause may be on that node alone
				p.Reason += fmt.Sprintf(" (on node %d)", p.Leader)
			}
			output.Cells(w, output.Bad(string(state)), fmt.Sprintf("%s/%d: %s", p.Topic, p.Partition, p.Reason))
		}
		output.Cells(w, "", "do: "+remedy)
	}
	if more > 0 {
		output.Cells(w, output.Bad(string(state)), fmt.Sprintf("%d more: raftsman mirror status %s --partitions", more, m.Name))
	}
}
