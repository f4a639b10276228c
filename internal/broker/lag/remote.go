package lag

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/replica/partition/remote"
)

const (
	// pollInterval also limits the rate of downloads, which share a cache with consumers.
	pollInterval = 250 * time.Millisecond
	retryAfter   = 5 * time.Minute
	forgetAfter  = 3 * maxPause
)

// lookups finds the timestamps at positions in tiered storage, one at a time and once each. A position
// must be queried in two rounds first, so a group that is catching up causes no downloads.
type lookups struct {
	wake chan struct{}

	mu  sync.Mutex
	all map[position]lookup
}

type lookup struct {
	queried, notBefore time.Time
	done               bool
	found              nextRecord
}

func (l lookup) due() bool { return !l.done && l.queried.After(l.notBefore) }

// query returns what is known of a position, and does not block.
func (ls *lookups) query(at position) lookup {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l, known := ls.all[at]
	if l.queried = time.Now(); !known {
		l.notBefore = l.queried.Add(minPause / 2)
	}
	if known || len(ls.all) < maxCached {
		ls.all[at] = l
	}
	if l.due() {
		select {
		case ls.wake <- struct{}{}:
		default:
		}
	}
	return l
}

// sweep forgets the positions that are no longer queried, and returns those to read.
func (ls *lookups) sweep() (due []position) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for at, l := range ls.all {
		if time.Since(l.queried) > forgetAfter {
			delete(ls.all, at)
		} else if l.due() {
			due = append(due, at)
		}
	}
	return due
}

func (m *Monitor) runLookups(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.remote.wake:
		case <-time.After(maxPause):
		}
		for _, at := range m.remote.sweep() {
			p, here := m.opts.Replicas.Get(at.partition())
			if !here || ctx.Err() != nil {
				continue
			}
			found, err := findRecord(p, at.Offset, func() error { return pace.Sleep(ctx, pollInterval) })
			m.remote.mu.Lock()
			m.remote.all[at] = lookup{queried: time.Now(), notBefore: time.Now().Add(retryAfter), done: err == nil, found: found}
			m.remote.mu.Unlock()
		}
	}
}

// recordAt is findRecord for both tiers, without waiting for the store.
func (m *Monitor) recordAt(p *partition.Partition, at position) (nextRecord, error) {
	for tiers := p.Tier().State(); at.Offset < tiers.Local; {
		l := m.remote.query(at)
		if !l.done {
			return estimate(tiers, at.Offset), nil
		}
		if l.found.Timestamp != 0 || l.found.Next == at.Offset {
			return l.found, nil
		}
		at.Offset = l.found.Next
	}
	found, err := findRecord(p, at.Offset, func() error { return partition.ErrNotAvailable })
	if tiers := p.Tier().State(); err != nil && tiers.Start <= at.Offset && at.Offset < tiers.Local { // evicted meanwhile
		return estimate(tiers, at.Offset), nil
	}
	return found, err
}

// estimate assumes a record at an offset below the local start.
func estimate(tiers remote.State, offset int64) nextRecord {
	return nextRecord{Timestamp: cmp.Or(latestPossible(tiers, offset), -1), Next: offset, Estimated: true}
}

// latestPossible returns an upper bound for the timestamp of a record below the local start.
func latestPossible(tiers remote.State, offset int64) int64 {
	for _, run := range tiers.Runs {
		for _, e := range []remote.Extent{run.Oldest, run.Extent} {
			if offset < e.Next {
				return min(e.MaxTimestamp, tiers.EvictedTimestamp)
			}
		}
	}
	return tiers.EvictedTimestamp
}
