package offsets

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/mirror/report"
)

func TestGroupStatus(t *testing.T) {
	var members, unstable, halted bool
	want := int64(5) // at the source
	f := func(sent int64, o *outcome, state report.GroupState, reason string, missing int) {
		t.Helper()
		r := &round{view: new(cluster.View), running: map[partition]ends{in: upTo(unknown)}, halted: map[partition]bool{in: halted},
			groups: map[string]sourceGroup{"g": {hasMembers: members, offsets: map[partition]position{in: {offset: want, unstable: unstable}}}}}
		outcomes := map[string]outcome{}
		if o != nil {
			outcomes["g"] = *o
		}
		c := commit{Group: []byte("g"), Offsets: []entry{{Topic: in.topic, Offset: sent}}}
		g, waits := r.status(c, outcomeOf(outcomes, c), r.compare(c, outcomeOf(outcomes, c)), "lag")
		if g.State != state || !strings.Contains(g.Reason, reason) || (g.Reason == "") != (reason == "") || len(waits) != missing {
			t.Errorf("got %+v, missing %v", g, waits)
		}
	}
	had := func(at int64) *outcome { return &outcome{Stored: []int64{at}} }
	inUse := func(at ...int64) *outcome { return &outcome{InUse: true, Stored: at} }
	f(5, had(unknown), report.GroupReady, "", 0)
	f(4, had(3), report.GroupWaiting, "lag", 1)
	f(5, had(6), report.GroupAhead, "higher here", 0)
	f(5, &outcome{Code: kerr.InvalidCommitOffsetSize.Code, Stored: []int64{3}}, report.GroupWaiting, "no room", 1)
	f(5, inUse(), report.GroupWaiting, "another type", 1)
	f(5, inUse(unknown), report.GroupMoved, "no offset", 1)
	f(5, inUse(0), report.GroupMoved, "lower", 0)
	f(5, inUse(5), report.GroupMoved, "", 0)
	members = true
	f(5, inUse(5), report.GroupMoved, "members at the source", 0)
	f(0, had(unknown), report.GroupFollowing, "", 1)
	f(unknown, had(unknown), report.GroupWaiting, "lag", 1)
	members, want = false, 0
	f(0, nil, report.GroupWaiting, "not ready", 1)
	unstable = true
	f(0, had(0), report.GroupWaiting, "open transaction", 1)
	halted = true
	f(0, had(0), report.GroupWaiting, "halted", 0)
}

func codes(found []report.Finding) string {
	var all []string
	for _, f := range found {
		all = append(all, strings.TrimSpace(f.Code+" "+f.Subject))
	}
	return strings.Join(all, ", ")
}

func TestDelaysAreExplained(t *testing.T) {
	f := func(e ends, state report.State, reason string) {
		t.Helper()
		r, now := newRig(t), time.Now()
		r.states[out], r.follower.now = state, func() time.Time { return now }
		for _, want := range []string{"", "offsets-delayed"} {
			if got := r.round(7, e, 3, unknown, false); codes(got.Findings) != want || !strings.Contains(got.Groups[0].Reason, reason) {
				t.Errorf("got %+v, want %q and %q", got, reason, want)
			}
			now = now.Add(delayWarning)
		}
	}
	f(upTo(9), report.Copying, "3 of 9")
	f(upTo(9), report.Stalled, "stalled")
	f(upTo(unknown), report.Copying, "does not report")
	f(ends{9, 5, 9}, report.Copying, "commit marker")
}
