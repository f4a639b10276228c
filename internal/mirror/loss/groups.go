package loss

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/raftsman/raftsman/internal/mirror/report"
)

// Affected reports whether a group belongs into a Reading.
func Affected(g report.Group) bool { return len(g.Behind) > 0 || isTakenOver(g) }

// isTakenOver reports whether members here use offsets of their own, while the source's are higher or still moving.
func isTakenOver(g report.Group) bool {
	return g.State == report.GroupMoved && g.Reason != "" && len(g.Behind) == 0
}

// Lags are the seconds for which group offsets may have had to wait for records.
type Lags struct {
	Longest     float64            `json:"longest"`
	Following   float64            `json:"following"`              // without first copies
	FirstCopies map[string]float64 `json:"first_copies,omitempty"` // by topic
}

// LagsOf returns the longest lags of a mirror's partitions.
func LagsOf(partitions []report.Partition) Lags {
	l := Lags{FirstCopies: map[string]float64{}}
	for _, p := range partitions {
		if p.LagSeconds == nil {
			continue
		}
		if l.Longest = max(l.Longest, *p.LagSeconds); p.Synced {
			l.Following = max(l.Following, *p.LagSeconds)
		} else {
			l.FirstCopies[p.Topic] = max(l.FirstCopies[p.Topic], *p.LagSeconds)
		}
	}
	return l
}

// of returns the lag that explains a group's delay. The first copy of another topic must not stop a group that follows.
func (l Lags) of(g report.Group) float64 {
	if g.State != report.GroupFollowing {
		return l.Longest
	}
	seconds := l.Following
	for _, topic := range g.Behind {
		seconds = max(seconds, l.FirstCopies[topic])
	}
	return seconds
}

// offsets returns the groups that are behind. Offsets wait for records, also in topics that the group does not
// read. Only one set of them waits at a time, so they can be twice as old as the lag.
func (r *Reading) offsets(recordsLast bool) (all report.Loss) {
	for _, g := range r.Groups {
		if isTakenOver(g) {
			continue
		}
		e := report.Lost{Kind: report.LostOffsets, Topics: g.Behind, Group: g.Name, Seconds: g.BehindSeconds}
		limit := r.allowance() + 2*r.Lags.of(g)
		e.Lasting = recordsLast || g.State == report.GroupMoved || g.BehindSeconds > limit
		e.Stuck = g.BehindSeconds > limit && (r.SinceResume == 0 || r.SinceResume > limit)
		e.Message = fmt.Sprintf("group %q: its last offsets have not arrived", g.Name)
		if g.Reason != "" {
			e.Message += ": " + g.Reason
		}
		all = append(all, e)
	}
	slices.SortStableFunc(all, func(a, b report.Lost) int { return cmp.Compare(b.Seconds, a.Seconds) })
	return all
}

// takenOver returns the groups whose failover has already happened. A promotion changes nothing for them, so
// it does not wait. A switch would, because it replaces offsets.
func (r *Reading) takenOver() (all report.Loss) {
	for _, g := range r.Groups {
		if isTakenOver(g) {
			all = append(all, report.Lost{Kind: report.LostOffsets, Group: g.Name, Count: 1, Lasting: true,
				Message: fmt.Sprintf("group %q: it gets none of the source's offsets until its members here stop; %s", g.Name, g.Reason)})
		}
	}
	return all
}
