package lag

import (
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/progress"
)

func TestObservations(t *testing.T) {
	now, end := time.UnixMilli(9000), int64(100)
	member, gone := group.Position{Offset: 90, Subscribed: true}, group.Position{Offset: 90}
	workers, noWorkers := group.Position{Share: true, Subscribed: true}, group.Position{Share: true}
	for name, tc := range map[string]struct {
		group.Position
		*answer
		want progress.Observation // without Position, End, Lag and Subscribed
	}{
		"no leader":           {member, nil, progress.Observation{Missing: true}},
		"a record":            {member, &answer{End: end, Records: 10, Timestamp: 2000}, progress.Observation{Waiting: true, Age: 7 * time.Second}},
		"only markers":        {member, &answer{End: end, Records: 10}, progress.Observation{}},
		"an open transaction": {member, &answer{End: end, Records: 10, Unstable: 10}, progress.Observation{Waiting: true, Blocked: true}},
		"reads uncommitted":   {member, &answer{End: end, Records: 10, Unstable: 20}, progress.Observation{Waiting: true}},
		"deleted":             {member, &answer{End: end, Deleted: 10}, progress.Observation{Deleted: true}},
		"deleted, no member":  {gone, &answer{End: end, Deleted: 10}, progress.Observation{Deleted: true, Waiting: true}},
		"a deleted marker":    {gone, &answer{End: end, Deleted: 1}, progress.Observation{}},
		"jobs in flight":      {workers, &answer{End: end, Records: 10, Held: 10, Timestamp: 9000}, progress.Observation{}},
		"jobs are available":  {workers, &answer{End: end, Records: 10, Held: 9, Timestamp: 9000}, progress.Observation{Waiting: true}},
		"jobs, no worker":     {noWorkers, &answer{End: end, Records: 10, Held: 10, Timestamp: 9000}, progress.Observation{Waiting: true}},
		"no commit": {
			group.Position{Offset: 90, Uncommitted: true}, &answer{End: end, Before: 40, Deleted: 10}, progress.Observation{Uncommitted: true, Earlier: 40},
		},
	} {
		if tc.want.Subscribed = tc.Subscribed; !tc.want.Missing {
			tc.want.Position, tc.want.End, tc.want.Lag = 90, 100, tc.Records
		}
		all := observations{}
		if all.add(&tc.Position, tc.answer, now); all[""][""][0] != tc.want {
			t.Errorf("%s: %+v", name, all[""][""][0])
		}
	}
}
