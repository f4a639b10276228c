package lag

import (
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/raftsman/raftsman/internal/coordinator/group"
)

func TestReportKeepsActiveGroupsThatLagLongest(t *testing.T) {
	all := []series{
		{labels{"stuck", "t"}, 1, 900, true},
		{labels{"slow", "t"}, 20, 60, true},
		{labels{"quick", "t"}, 300, 1, true},
		{labels{"abandoned", "t"}, 4000, 90_000, false},
	}
	var r report
	for _, s := range slices.Backward(all) {
		r.add(map[labels]series{s.labels: s}, 2)
	}
	if !slices.Equal(r.own, all[:2]) || r.rest != (series{records: 4300, seconds: 90_000}) {
		t.Errorf("%+v", r)
	}
}

func TestGroupLabels(t *testing.T) {
	long, seen := strings.Repeat("€", 10_000), map[string]bool{}
	for _, name := range []string{"a?", "a\xff", "a\xfe", long + "1", long + "2"} {
		label := groupLabel(name)
		if seen[label] || !utf8.ValidString(label) || len(label) > maxLabel+20 {
			t.Errorf("%.10q has the label %q", name, label)
		}
		seen[label] = true
	}
}

func TestActiveGroups(t *testing.T) {
	now := time.UnixMilli(0).Add(25 * time.Hour)
	for p, want := range map[group.Position]bool{{}: false, {Subscribed: true}: true, {CommittedAt: 2 * time.Hour.Milliseconds()}: true} {
		if s := seriesOf(p, answer{}, now); s.active != want {
			t.Errorf("%+v: %+v", p, s)
		}
	}
}

func TestShareGroupWithoutMembersIsActiveForADay(t *testing.T) {
	now := time.UnixMilli(0).Add(100 * time.Hour)
	for waited, want := range map[time.Duration]bool{23 * time.Hour: true, 25 * time.Hour: false} {
		if s := seriesOf(group.Position{Share: true}, answer{Timestamp: now.Add(-waited).UnixMilli()}, now); s.active != want {
			t.Errorf("%v: %+v", waited, s)
		}
	}
}
