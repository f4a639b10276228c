package lag

import (
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/coordinator/group"
	"github.com/raftsman/raftsman/internal/model/progress"
)

const (
	// maxTracked bounds the partitions of the groups that get a verdict. Each takes 300 bytes, or 800 while it lags.
	maxTracked = 100_000
	// inUseFor is how long after its last commit a group without members goes before others.
	inUseFor = time.Hour
)

// verdicts has a tracker for each group that the last round has tracked. Only the rounds write to it.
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

// budget shares out maxTracked in a round. One commit makes all partitions of a topic count, so groups that were left
// behind could take it all. They get only what the groups in use did not need in the last round.
type budget struct {
	used, unused int // partitions of the groups that are in use, and of the others
	lastUsed     int
}

func (b *budget) next() budget { return budget{lastUsed: b.used} }

// admit takes a group whole or not at all, so the last one may exceed the budget.
func (b *budget) admit(partitions int, inUse bool) bool {
	switch {
	case inUse && b.used < maxTracked:
		b.used += partitions
	case !inUse && max(b.used, b.lastUsed)+b.unused < maxTracked:
		b.unused += partitions
	default:
		return false
	}
	return true
}

func inUse(reader group.Reader, now time.Time) bool {
	for _, t := range reader.Topics {
		if t.Subscribed {
			return true
		}
		for _, p := range t.Partitions {
			if now.Sub(time.UnixMilli(p.CommittedAt)) < inUseFor {
				return true
			}
		}
	}
	return false
}
