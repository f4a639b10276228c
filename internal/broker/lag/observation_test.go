package lag

import (
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/model/progress"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestObservations(t *testing.T) {
	type observation = progress.Observation
	now := time.UnixMilli(9000)
	member, gone := observation{Subscribed: true}, observation{}
	record := nextRecord{Timestamp: 9000, Next: 90}
	for name, tc := range map[string]struct {
		share bool
		group observation
		answer
		want observation // without Position, End and Subscribed
	}{
		"a record":            {false, member, answer{Records: 10, nextRecord: nextRecord{Timestamp: 2000}}, observation{Lag: 10, Waiting: true, Age: 7 * time.Second}},
		"no timestamp":        {false, member, answer{Records: 10, nextRecord: nextRecord{Timestamp: -1}}, observation{Lag: 10, Waiting: true}},
		"after a gap":         {false, member, answer{Records: 10, nextRecord: nextRecord{Timestamp: 9000, Next: 97}}, observation{Lag: 3, Waiting: true}},
		"only markers":        {false, member, answer{Records: 10}, observation{}},
		"a long search":       {false, member, answer{Records: 10, nextRecord: nextRecord{Next: 94, Searching: true}}, observation{Lag: 6, Searching: true}},
		"an open transaction": {false, member, answer{Records: 10, Unstable: 10}, observation{Lag: 10, Waiting: true, Blocked: true}},
		"reads uncommitted":   {false, member, answer{Records: 10, Unstable: 20}, observation{Lag: 10, Waiting: true}},
		"deleted":             {false, member, answer{Deleted: 10}, observation{Deleted: true}},
		"deleted, no member":  {false, gone, answer{Deleted: 10}, observation{Deleted: true}},
		"a deleted marker":    {false, gone, answer{Deleted: 1}, observation{}},
		"no commit":           {false, observation{Uncommitted: true}, answer{Before: 40, Deleted: 10}, observation{Uncommitted: true, Unproven: true, Earlier: 40}},
		"jobs in flight":      {true, member, answer{Start: 88, Records: 10, Held: 10, nextRecord: record}, observation{Lag: 10, Held: 10, Done: 2, Active: true}},
		"jobs are available":  {true, member, answer{Start: 90, Records: 10, Held: 9, nextRecord: record}, observation{Lag: 10, Held: 9, Waiting: true, Active: true}},
		"jobs, no worker":     {true, gone, answer{Start: 90, Records: 10, Held: 10, nextRecord: record}, observation{Lag: 10, Waiting: true, Active: true}},
	} {
		got := tc.group
		p := probe{query: query{position: position{Offset: 90}}, observed: &got}
		if tc.share {
			p.ShareGroup = "g"
		}
		tc.End = 100
		p.complete(&tc.answer, now)
		tc.want.Position, tc.want.End, tc.want.Subscribed = 90, 100, tc.group.Subscribed
		if got != tc.want {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestActiveGroups(t *testing.T) {
	now := time.UnixMilli(0).Add(25 * time.Hour)
	active := func(subscribed bool, committedAt time.Duration) bool {
		partitions := map[int32]group.ReadPartition{0: {Committed: true, CommittedAt: committedAt.Milliseconds()}}
		return newObservation(group.Reader{}, &group.ReadTopic{Subscribed: subscribed, Partitions: partitions}, 0, now).Active
	}
	expect.That(active(false, 0), active(true, 0), active(false, 2*time.Hour)).Is(t, false, true, true)
}

func TestShareGroupWithoutMembersIsActiveForADay(t *testing.T) {
	now := time.UnixMilli(0).Add(100 * time.Hour)
	for waited, want := range map[time.Duration]bool{23 * time.Hour: true, 25 * time.Hour: false} {
		p := probe{query: query{ShareGroup: "g"}, observed: new(progress.Observation)}
		p.complete(&answer{nextRecord: nextRecord{Timestamp: now.Add(-waited).UnixMilli()}}, now)
		expect.That(p.observed.Active).Is(t, want)
	}
}

func TestUnusedGroupsDoNotTakeTheBudget(t *testing.T) {
	var b budget
	for range 2 {
		b = b.next()
		for range 1000 {
			b.admit(1000, false)
		}
		expect.That(b.admit(60_000, true), b.admit(30_000, true)).Is(t, true, true)
	}
	expect.That(b.unused, b.admit(30_000, true), b.admit(1, true)).Is(t, 10_000, true, false)
}
