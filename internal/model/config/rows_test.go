package config

import (
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func every(*Def) bool { return true }

// undecided says what a row leaves open. inherits says that it is a topic's or a group's.
func undecided(d *Def, inherits bool) string {
	incomplete := func(r Risk) bool { return r.When == "" || r.Kind == "" || r.Effect == "" }
	unknown := func(s Synonym) bool { return brokerDefs[s.Name] == nil }
	switch {
	case inherits && d.Synonyms == nil, slices.ContainsFunc(d.Synonyms, unknown):
		return "its Synonyms, or noDefault"
	case d.Inert != "" || d.ReadOnly:
		return ""
	case d.Mirror == "":
		return "how it is mirrored"
	case (d.Risks == nil) == (d.Decides == ""), slices.ContainsFunc(d.Risks, incomplete):
		return "its Risks, or losesNothing"
	case d.Decides != "" && topicDefs[d.Decides] == nil && groupDefs[d.Decides] == nil:
		return "what it Decides"
	}
	return ""
}

func TestEveryRowIsDecided(t *testing.T) {
	check := func(rows []*Def, inherits bool) {
		for _, d := range rows {
			if open := undecided(d, inherits); open != "" {
				t.Errorf("the row of %s must state %s", d.Name, open)
			}
		}
	}
	check(append(TopicRows(every), FactorRow), true)
	check(GroupRows(every), true)
	check(BrokerRows(every), false)
}

func TestUndecidedRows(t *testing.T) {
	f := func(d Def, want string) {
		t.Helper()
		expect.That(undecided(&d, true)).Is(t, want)
	}
	f(Def{Synonyms: noDefault, Mirror: Local, Risks: losesNothing}, "")
	f(Def{Mirror: Local, Risks: losesNothing}, "its Synonyms, or noDefault")
	f(Def{Synonyms: from("log.typo"), Mirror: Local, Risks: losesNothing}, "its Synonyms, or noDefault")
	f(Def{Synonyms: noDefault, Risks: losesNothing}, "how it is mirrored")
	f(Def{Synonyms: noDefault, Mirror: Local}, "its Risks, or losesNothing")
	f(Def{Synonyms: noDefault, Mirror: Local, Risks: []Risk{{Kind: LosesRecords}}}, "its Risks, or losesNothing")
}

// A topic's setting that can lose records is copied, or the copy would lose them at its promotion.
func TestLimitsAreMirrored(t *testing.T) {
	for _, d := range TopicRows(func(d *Def) bool { return d.CanLose(LosesRecords) && len(d.Synonyms) > 0 }) {
		expect.That(d.Name, d.Mirror).Is(t, d.Name, Copied)
	}
}

func TestDirections(t *testing.T) {
	f := func(d Direction, from, to string) {
		t.Helper()
		expect.That(d.Between(from, to), d.Between(to, from), d.Between(to, to)).Is(t, true, false, false)
	}
	f(Lowered, "2", "1")
	f(Lowered, "1", "0")
	f(Lowered, "-1", "0")
	f(Lowered, "-1", "9223372036854775807")
	f(Lowered, "9223372036854775807", "9223372036854775806")
	f(Lowered, "0.5", "0.1")
	f(Lowered, "1", "0.9")
	f(TurnedOn, "false", "TRUE")
	f(TurnedOff, "true", "false")
	f(Emptied, "dlq.a", " ")
	f(AddsCompact, "delete", "compact, delete")
	f(AddsDelete, "", "delete")
	f(StartsLater, "earliest", "by_duration:P1D")
	f(StartsLater, "by_duration:P1D", "latest")
}
