package loss

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/mirror/report"
)

func copying(topic string, lag int64, seconds float64) report.Partition {
	return report.Partition{Topic: topic, State: report.Copying, Synced: true, Lag: &lag, LagSeconds: &seconds}
}

// check compares each entry's kind, topics, count and flags. The topic "done" is promoted.
func check(t *testing.T, want string, f Facts, partitions ...report.Partition) {
	t.Helper()
	f.Partitions, f.Promoted = slices.Values(partitions), func(topic string) bool { return topic == "done" }
	if f.Reading != nil {
		f.Reading.Lags = LagsOf(partitions)
	}
	all := Assess(f)
	var got []string
	for _, e := range all {
		text := fmt.Sprintf("%s%v=%d", e.Kind, e.Topics, e.Count)
		if e.Stuck && e.Lasting {
			text += " stuck"
		} else if e.Lasting {
			text += " lasting"
		}
		if e.HoldsPromotion {
			text += " holds"
		}
		got = append(got, text)
	}
	if strings.Join(got, ", ") != want || all == nil {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPartitions(t *testing.T) {
	f, first, open := Facts{Reading: new(Reading)}, copying("a", 3, 1), copying("a", 0, 0)
	first.Synced, open.OpenTransactions = false, 2
	in := func(state report.State) report.Partition { return report.Partition{Topic: "a", State: state} }
	check(t, "", f, copying("a", 0, 0), in(report.Promoted), report.Partition{Topic: "done", State: report.Stalled})
	check(t, "records[a]=7, transactions[a]=2", f, copying("a", 3, 10), open, copying("a", 4, 1))
	check(t, "records[b]=2 lasting, records[a]=3", f, copying("a", 3, 1), copying("b", 1, 11), copying("b", 1, 1))
	check(t, "records[a]=3 lasting", f, first)
	check(t, "unknown[a]=4 lasting", f, in(report.Starting), in(report.Sealed), in(report.Copying), copying("a", -1, 0))
	check(t, "unknown[a]=1 stuck, unknown[a]=2 stuck", f, in(report.Starting), in(report.Stalled), in(report.Halted))
	check(t, "records[a]=4 lasting, unknown[a]=1 stuck", f, report.Partition{Topic: "a", State: report.Stalled, End: 5, SourceEnd: new(int64(9))})
}

func TestGroups(t *testing.T) {
	behind := func(state report.GroupState, seconds float64, topics ...string) Facts {
		return Facts{Reading: &Reading{Interval: 2, Groups: []report.Group{{State: state, Behind: topics, BehindSeconds: seconds}}}}
	}
	check(t, "group_offsets[a]=1", behind(report.GroupFollowing, 16, "a"))
	check(t, "group_offsets[a]=1 stuck", behind(report.GroupFollowing, 17, "a"))
	check(t, "group_offsets[a]=1 lasting", behind(report.GroupMoved, 0, "a"))
	check(t, "", behind(report.GroupWaiting, 99, "done"))
	check(t, "records[b]=1 lasting, group_offsets[a]=1 lasting", behind(report.GroupFollowing, 200, "a"), copying("b", 1, 100))

	first := copying("b", 1, 100)
	first.Synced = false
	check(t, "group_offsets[a]=1 stuck, records[b]=1 lasting", behind(report.GroupFollowing, 99, "a"), first)
	check(t, "records[b]=1 lasting, group_offsets[b]=1 lasting", behind(report.GroupFollowing, 99, "b"), first)
	check(t, "records[b]=1 lasting, group_offsets[a]=1 lasting", behind(report.GroupWaiting, 99, "a"), first)

	f := behind(report.GroupWaiting, 0, "a")
	f.Promoting = func(topic string) bool { return topic == "a" }
	check(t, "records[b]=1 lasting, group_offsets[a]=1 lasting holds", f, copying("b", 1, 100))
	f.Reading.Groups = []report.Group{{State: report.GroupMoved, Reason: "its offset is lower"}}
	check(t, "group_offsets[]=1 lasting", f)
}

func TestFindings(t *testing.T) {
	found := func(severity report.Severity, code string, pending ...string) Facts {
		return Facts{Reading: &Reading{Pending: pending, Findings: []report.Finding{{Severity: severity, Code: code, Subject: "x"}}}}
	}
	check(t, "", found(report.Warning, "not-tiered"))
	check(t, "", found(report.Warning, report.GroupSettingsDiffer))
	check(t, "topics[x]=1 stuck", found(report.Error, "topic-exists"))
	check(t, "topics[x]=1 stuck, topics[y]=1 lasting", found(report.Error, "topic-not-created", "x", "y"))
	check(t, "acls[x]=1 stuck, topics[x]=1 lasting", found(report.Error, "topic-unprotected", "x"))
	check(t, "acls[]=1 stuck", found(report.Warning, "acl-withheld"))
	check(t, "group_settings[]=1 stuck", found(report.Warning, report.GroupSettingsNotCopied))
}

func TestWhatWasNotReadIsALoss(t *testing.T) {
	check(t, "unknown[]=1 lasting holds", Facts{Promoting: func(string) bool { return false }})
	check(t, "unknown[]=1 stuck", Facts{Reading: &Reading{GroupsUnread: true}})
	check(t, "unknown[]=1 stuck", Facts{Reading: &Reading{Age: 60, Interval: 2}})
	check(t, "unknown[]=1 lasting", Facts{Reading: &Reading{Age: 60, Interrupted: true}})
	check(t, "", Facts{Reading: &Reading{Age: 60, Interval: 30}})
	last := &Reading{Groups: []report.Group{{BehindSeconds: 60}}}
	check(t, "unknown[]=1 stuck, group_offsets[]=1 stuck", Facts{Fault: SourceUnreadable, Reading: last})
	check(t, "unknown[]=1 lasting, group_offsets[]=1 lasting", Facts{Fault: SourceUnreadable, Paused: true, Reading: last})
}

func TestImpacts(t *testing.T) {
	found := func(code string, impact report.Impact) Facts {
		return Facts{Promoting: func(string) bool { return true }, Reading: &Reading{Findings: []report.Finding{{Code: code, Impact: impact}}}}
	}
	check(t, "acls[]=1 stuck", found("acl-unsupported", report.ImpactLater))
	check(t, "group_settings[]=1 lasting holds", found(report.GroupSettingsNotCopied, report.ImpactPending))
	check(t, "group_offsets[]=1 lasting holds", found(report.ShareGroupsNeedLevel, report.ImpactPending))
	check(t, "group_settings[]=1", found(report.GroupSettingsDiffer, report.ImpactListed))
	check(t, "unknown[]=1", found(report.GroupSettingsUnreadable, report.ImpactListed))
}

func TestAPauseDoesNotMakeOffsetsStuck(t *testing.T) {
	groups := []report.Group{{BehindSeconds: 600}}
	check(t, "group_offsets[]=1 lasting", Facts{Reading: &Reading{Groups: groups, SinceResume: 2}})
	check(t, "group_offsets[]=1 stuck", Facts{Reading: &Reading{Groups: groups, SinceResume: 60}})
}
