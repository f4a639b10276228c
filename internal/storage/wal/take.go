package wal

import (
	"math"
	"time"
)

// A disk at its throughput cap takes seconds for everything that is queued. The committer
// takes only as much as the disk writes in a short time, so that votes and small appends can
// go ahead of the rest. The requests of one group always keep their order.

const (
	minBatch, firstBatch, maxBatch = 256 << 10, 4 << 20, 16 << 20
	// batchTime is how long a batch may take, unless a small one takes over half of that.
	batchTime = 100 * time.Millisecond
	// probeEvery is how many full batches are written before a small one is timed again.
	probeEvery = 16
	// smallRequest is the size up to which a request may overtake those of other groups.
	smallRequest = 4 << 10
)

// batchLimit follows how many bytes one batch should have. Smaller batches help if the time
// goes with the bytes, and hurt if it goes with the fsync, so it compares with a small batch.
type batchLimit struct {
	bytes int64
	small time.Duration // what the last small batch took
	full  int           // batches that the limit has cut since then
}

func (b *batchLimit) next() int64 {
	if b.full >= probeEvery && b.bytes < firstBatch {
		return minBatch
	}
	return b.bytes
}

// wrote takes in a batch of so many bytes and requests.
func (b *batchLimit) wrote(bytes int64, requests int, took time.Duration) {
	filled := bytes >= b.bytes/2
	if bytes <= 2*minBatch || requests == 1 {
		b.small, b.full = took, 0
	} else if filled {
		b.full++
	}
	target := max(batchTime, 2*b.small)
	fits := int64(min(float64(bytes)*float64(target)/float64(max(took, 1)), maxBatch))
	if took > target {
		b.bytes = max(min(fits, b.bytes), minBatch)
	} else if filled {
		b.bytes = max(b.bytes, min(fits, 4*b.bytes))
	}
}

// SetUrgent lets the group's queued entries go ahead of those of other groups. Its owner
// can't vote before they are written.
func (g *Group) SetUrgent(on bool) { g.urgent.Store(on) }

// takeLocked moves the requests of the next batch out of the queue.
func (c *committer) takeLocked(now time.Time) (reqs []*request) {
	l, limit := c.log, c.limit.next()
	all := l.queue
	l.queue, l.lazies, l.due = c.spare[:0], 0, false
	if l.queuedBytes <= limit || l.closed || l.fatal != nil || l.noSpace != nil {
		l.takenBytes, l.queuedBytes = l.queuedBytes, 0
		l.behind = time.Time{}
		return all
	}
	c.choose(all, limit)
	reqs = all[:0]
	for _, r := range all {
		if r.chosen {
			r.chosen, reqs = false, append(reqs, r)
			l.takenBytes, l.queuedBytes = l.takenBytes+r.size, l.queuedBytes-r.size
			continue
		}
		l.queue = append(l.queue, r)
		if r.lazy() {
			l.lazies++
		}
	}
	clear(all[len(reqs):])
	if l.behind.IsZero() {
		l.behind = now
	}
	return reqs
}

// choose marks about limit bytes of requests: votes and terms, what stands in their way, small
// requests, and then the oldest.
func (c *committer) choose(all []*request, limit int64) {
	c.pass++
	voting, votes := c.pass, false
	for _, r := range all {
		if r.op == opValue {
			r.group.voting, votes = voting, true
		}
	}
	c.pick(all, math.MaxInt64, func(r *request) bool { return r.op == opValue })
	// On a disk at its cap a vote does not wait for other groups' bytes, unless the last one did not.
	c.hurried = votes && limit < firstBatch && !c.hurried
	limit -= c.pick(all, limit, func(r *request) bool { return r.group.voting == voting || r.group.urgent.Load() })
	limit -= c.pick(all, max(limit/2, minBatch/4), func(r *request) bool { return r.size <= smallRequest })
	if !c.hurried {
		c.pick(all, limit, func(*request) bool { return true })
	}
}

// pick marks wanted requests until they exceed a budget, and returns their bytes.
func (c *committer) pick(all []*request, budget int64, want func(*request) bool) (bytes int64) {
	c.pass++
	for _, r := range all {
		switch {
		case bytes >= budget:
			return bytes
		case r.chosen:
		case r.group.passed != c.pass && want(r):
			r.chosen, bytes = true, bytes+r.size
		default:
			r.group.passed = c.pass
		}
	}
	return bytes
}

// Backlog is for how long more has been queued than the disk takes at once; 0 if it keeps up.
func (l *Log) Backlog() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.behind.IsZero() || !l.syncing && len(l.queue) == l.lazies {
		return 0
	}
	return time.Since(l.behind)
}
