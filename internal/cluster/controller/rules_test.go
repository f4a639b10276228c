package controller

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
)

// TestRules checks single decisions. A line "COMMAND; COMMAND => CHANGE; CHANGE" builds a cluster, starting
// with the commands of the last "given" line, and lists its whole plan. scene.do has the commands, and
// scene.summary the notation of changes. Text in parentheses must occur in the change's details.
func TestRules(t *testing.T) {
	files, err := filepath.Glob("testdata/rules/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no rules: %v", err)
	}
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		given := ""
		for i, line := range strings.Split(string(data), "\n") {
			if script, ok := strings.CutPrefix(line, "given "); ok {
				given = script
			} else if line != "" && line[0] != '#' {
				t.Run(fmt.Sprint(filepath.Base(file), ":", i+1), func(t *testing.T) {
					script, want, _ := strings.Cut(line, "=> ")
					if got, ok := newScene(t, given+";"+script).plans(want); !ok {
						t.Errorf("%s\ngot %s", line, got)
					}
				})
			}
		}
	}
}

// plans reports whether the next plan is the wanted one, and describes it.
func (s *scene) plans(want string) (string, bool) {
	var got []string
	wanted, ok := strings.Split(want, "; "), true
	for _, c := range s.checkedPlan() {
		summary, details := s.summary(c)
		if summary == "" {
			continue
		}
		head, part, _ := strings.Cut(wanted[min(len(got), len(wanted)-1)], " (")
		ok = ok && summary == head && strings.Contains(details, strings.TrimSuffix(part, ")"))
		got = append(got, summary+" ("+details+")")
	}
	return strings.Join(got, "; "), ok && (len(got) == len(wanted) || want == "nothing")
}

// summary abbreviates a change. It is "" for an assignment that only copies its shard's new placement.
//
//	t/0>124'            the raft group is on nodes 1, 2 and 4, where the replica is new
//	t/0@s1              the partition is in shard 1
//	split s1:2          two partitions leave shard 1
//	a running 0/1 held  the first operation's state and progress; it gives a reason for not going on
func (s *scene) summary(c Change) (summary, details string) {
	details = c.String()
	switch g, old := c.RaftGroup, s.Assignments.Get(c.TP); {
	case c.Kind == cluster.WriteOp:
		summary = fmt.Sprint(c.OpID, " ", c.Op.State)
		if p := c.Op.Progress; p != nil {
			summary += fmt.Sprintf(" %d/%d", p.Done, p.Total)
		}
		if c.Op.State == cluster.OpRunning && c.Op.Reason != "" {
			summary += " held"
		}
		return summary, fmt.Sprint(details, ", previous ", c.Op.PreviousNodes)
	case len(c.Sources) > 0 && g.Split.IsMerge():
		return "merge " + short(g.Split.Origin()), details
	case len(c.Sources) > 0:
		for _, p := range g.Split.Partitions {
			details += " " + p.TP().String()
		}
		return fmt.Sprintf("split s%d:%d", g.Split.From, len(g.Split.Partitions)), details
	case c.Kind == cluster.PlaceShard:
		return "new>" + digits(g.Replicas, g.Replicas), details
	case c.Kind == cluster.Replace:
		was, _ := s.RaftGroup(g.ID)
		return short(g.ID) + ">" + digits(g.Replicas, slices.Concat(was.Replicas, was.Former)),
			fmt.Sprintf("%s, next slot %d, former %s.", details, g.NextSlot, digits(g.Former, g.Former))
	case c.Kind != cluster.Place && c.Kind != cluster.Follow:
		summary, _, _ = strings.Cut(short(details), ":")
		return summary, details
	case c.Assignment.Shard != old.Shard:
		return fmt.Sprintf("%s@s%d", c.TP, c.Assignment.Shard), details
	case c.Kind == cluster.Place || c.Assignment.Generation == old.Generation:
		return c.TP.String() + ">" + digits(c.Assignment.Replicas, c.Assignment.Replicas), details
	}
	return "", details
}

func short(name any) string { return strings.ReplaceAll(fmt.Sprint(name), "shard ", "s") }

func digits(replicas, known []cluster.Replica) (s string) {
	for _, r := range replicas {
		if s += fmt.Sprint(r.Node); !hasID(known, r.ID) {
			s += "'"
		}
	}
	return s
}

// checkedPlan returns the next plan, after checking what holds for all plans.
func (s *scene) checkedPlan() []Change {
	s.tell()
	before, _ := json.Marshal(s.Ops)
	changes := Plan(&s.View, s.facts)
	if after, _ := json.Marshal(s.Ops); !slices.Equal(before, after) {
		s.t.Errorf("planning changed the view's operations from %s to %s", before, after)
	}
	if err := checkPlan(&s.View, changes); err != nil {
		s.t.Error(err)
	}
	for _, c := range changes {
		if op := c.Op; c.Kind == cluster.WriteOp && s.Ops[c.OpID].State == "" {
			began := op.State == cluster.OpRunning || op.State == cluster.OpDone
			if op.Created == nil || began && op.Started == nil {
				s.t.Errorf("%s was created at %v and started at %v", c, op.Created, op.Started)
			}
		}
		if op := c.Op; op.State.Final() != (op.Finished != nil) || op.State.Final() && op.Progress != nil && op.Progress.EstimateSeconds != 0 {
			s.t.Errorf("%s finished at %v", c, op.Finished)
		}
	}
	return append(changes, Forget(&s.View, s.facts.Now)...)
}
