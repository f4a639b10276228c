package lag

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/coordinator"
	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/progress"
	"github.com/raftsman/raftsman/internal/trend"
)

// maxTracked bounds the positions whose groups get a verdict. Each takes about 200 bytes.
const maxTracked = 100_000

// verdicts has a tracker for each group that the last round has seen. Only the rounds write to it.
type verdicts struct {
	mu     sync.Mutex
	groups map[string]*progress.Tracker
	series int
}

// Progress reports on a group that this node coordinates, or returns nil.
func (m *Monitor) Progress(group string, details bool) []progress.Topic {
	m.verdicts.mu.Lock()
	defer m.verdicts.mu.Unlock()
	if t := m.verdicts.groups[group]; t != nil {
		return t.Reports(details)
	}
	return nil
}

// positions returns a coordinator's committed offsets with their members, and the partitions that are assigned
// without one. A client may have begun at the end of those, so only records that arrive later count as unread.
func (r *round) positions(ctx context.Context, c *coordinator.Coordinator) []group.Position {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	all, members := c.Positions(ctx), c.Assignments(ctx)
	for i, p := range all {
		at := group.Assignment{Group: p.Group, Topic: p.Topic, Partition: p.Partition}
		all[i].Member = members[at]
		delete(members, at)
	}
	for at, member := range members {
		p := group.Position{Group: at.Group, Topic: at.Topic, Partition: at.Partition, Member: member, Subscribed: true, Uncommitted: true, Offset: math.MaxInt64}
		if t := r.verdicts.groups[at.Group]; t != nil {
			if baseline, known := t.Baseline(at.Topic, at.Partition); known {
				p.Offset = baseline
			}
		}
		all = append(all, p)
	}
	return all
}

// observations are by group and topic.
type observations map[string]map[string][]progress.Observation

// add takes an answer, which may be nil.
func (all observations) add(p *group.Position, a *answer, now time.Time) {
	if all[p.Group] == nil {
		all[p.Group] = make(map[string][]progress.Observation)
	}
	all[p.Group][p.Topic] = append(all[p.Group][p.Topic], observation(p, a, now))
}

func observation(p *group.Position, a *answer, now time.Time) progress.Observation {
	o := progress.Observation{Partition: p.Partition, Member: p.Member, Subscribed: p.Subscribed, Uncommitted: p.Uncommitted}
	if o.Missing = a == nil; o.Missing {
		return o
	}
	o.Position, o.End, o.Lag, o.Expiring = min(p.Offset, a.End), a.End, a.Records, a.Expiring
	if p.Share {
		o.Position = o.End - o.Lag
	} else if p.Uncommitted {
		o.Earlier = a.Before
	}
	if a.Records > 0 && a.Timestamp > 0 {
		o.Age = max(now.Sub(time.UnixMilli(a.Timestamp)), 0)
	}
	o.Deleted = a.Deleted > 1 && !p.Uncommitted // a single offset is usually a transaction's marker
	o.Blocked = a.Timestamp == 0 && a.Unstable > 0 && a.Records >= a.Unstable
	if p.Subscribed {
		o.Waiting = a.Records > a.Held && (a.Timestamp != 0 || a.Unstable > 0)
	} else {
		o.Waiting = a.Records > 0 && (a.Timestamp != 0 || a.Unstable > 0) || o.Deleted
	}
	return o
}

// judge feeds the trackers of one coordinator's groups.
func (r *round) judge(all observations) {
	now := time.Now()
	for name, topics := range all {
		if r.tracked >= maxTracked {
			return
		}
		for _, partitions := range topics {
			r.tracked, r.series = r.tracked+len(partitions), r.series+1
		}
		t := r.verdicts.groups[name]
		if t == nil {
			t = new(progress.Tracker)
		}
		r.verdicts.mu.Lock()
		t.Observe(now, topics, trend.Limit(r.verdicts.series))
		r.verdicts.mu.Unlock()
		r.trackers[name] = t
	}
}

// publish forgets the groups that the round has not seen.
func (r *round) publish() {
	r.verdicts.mu.Lock()
	defer r.verdicts.mu.Unlock()
	r.verdicts.groups, r.verdicts.series = r.trackers, r.series
}
