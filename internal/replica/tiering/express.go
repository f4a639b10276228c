package tiering

import (
	"maps"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/replica/partition"
)

// When readers need more chunks than the cache holds, fast ones get express chunks. These pass the
// queue, and take their memory from slow readers if necessary. A quarter of the cache stays with the queue.
//
// A reader's pace is how long it holds a chunk. It is remembered by the offset that the reader needs next,
// so it does not matter how partitions are spread over clients. Readers of unknown pace are tried one at a
// time, so that a crowd of slow ones wastes at most one download each, and one per trialTime.
const (
	slowPace  = leaseIdle
	trialTime = time.Second
	// paceStep is the least difference between paces that affects the order of readers.
	paceStep = 500 * time.Millisecond
	// askingWithin is how soon a waiting fetch asks again, since sweepCache wakes it.
	askingWithin = 2 * sweepInterval
)

// A chunkVisit is one reader's pass through a chunk.
type chunkVisit struct {
	from, next int64         // the reader's first offset, and the one that it needs now
	began      time.Time     // when the reader came, or the data if that was later
	taken      int64         // bytes
	lastPace   time.Duration // in its previous chunk; 0 if unknown
}

type position struct {
	tier   partition.Tier
	offset int64
}

type knownPace struct {
	pace time.Duration
	at   time.Time
}

// noteRequest begins a visit, unless the request continues one.
func (m *cache) noteRequest(c *chunk, offset int64, now time.Time) {
	if !c.wanted || c.consumed || offset <= c.visit.from && offset < c.visit.next {
		at := position{c.tier, offset}
		c.visit = chunkVisit{from: offset, next: offset, began: now, lastPace: m.paces[at].pace}
		c.express = c.express && !c.consumed
		delete(m.paces, at)
	}
}

// rememberPace is called when a reader has finished a chunk, or loses it.
func (m *cache) rememberPace(c *chunk, now time.Time) {
	switch {
	case len(m.paces) >= maxChunks:
	case c.wanted:
		m.paces[position{c.tier, c.visit.next}] = knownPace{c.pace(now), now}
	case c.express: // it was read ahead in vain
		m.paces[position{c.tier, c.first}] = knownPace{slowPace, now}
	}
}

func (m *cache) sweepPaces(now time.Time) {
	maps.DeleteFunc(m.paces, func(_ position, p knownPace) bool { return m.count == 0 || now.Sub(p.at) > chunkLife })
}

func isFast(pace time.Duration) bool { return pace > 0 && pace < slowPace }

// pace estimates how long the reader needs for the chunk. It is 0 while that is unknown.
func (c *chunk) pace(now time.Time) time.Duration {
	switch v, held := c.visit, now.Sub(c.visit.began); {
	case c.phase != ready:
		return v.lastPace
	case !c.wanted:
		return max(now.Sub(c.usedAt), 1)
	case c.consumed, isFast(v.lastPace): // a short pause does not make a fast reader slow
		return max(held, 1)
	case held < trialTime:
		return 0
	default:
		return time.Duration(min(float64(held)*max(float64(c.Bytes)/float64(v.taken+1), 1), float64(slowPace)))
	}
}

// isExpress reports whether the chunk counts against the memory of fast readers.
func (c *chunk) isExpress(now time.Time) bool {
	return c.express && !c.consumed && c.charge > 0 && c.pace(now) < slowPace
}

// nextExpressLocked returns the queued chunk that may pass the others, or nil. That is the newest of
// unknown pace if no trial runs, and else that of the fastest reader.
func (r *reader) nextExpressLocked(now time.Time) *chunk {
	var newest, fastest *chunk
	for _, c := range r.waiting {
		switch pace := c.visit.lastPace; {
		case !c.wanted || now.Sub(c.usedAt) > askingWithin:
		case pace == 0 && (newest == nil || c.visit.began.After(newest.visit.began)):
			newest = c
		case isFast(pace) && (fastest == nil || pace/paceStep < fastest.visit.lastPace/paceStep):
			fastest = c
		}
	}
	if t := r.trial; newest != nil && (t == nil || t.consumed || now.Sub(t.since) >= trialTime) {
		return newest
	}
	return fastest
}

// expressLimitLocked returns the memory for express chunks, which leaves room for any queued one.
func (r *reader) expressLimitLocked() int64 {
	left := r.cache.limit / 4
	for _, c := range r.waiting {
		left = max(left, c.Bytes, minCharge)
	}
	return r.cache.limit - left
}

// admitExpressLocked gives memory to the chunks that may pass the queue.
func (r *reader) admitExpressLocked(now time.Time) {
	for c := r.nextExpressLocked(now); c != nil; c = r.nextExpressLocked(now) {
		bytes := max(c.Bytes, minCharge)
		if !r.cache.makeExpressRoom(bytes, r.expressLimitLocked(), now) {
			return
		}
		r.cache.charge(c, bytes)
		c.express, c.since, r.toLoad = true, now, append(r.toLoad, c)
		r.waiting = slices.DeleteFunc(r.waiting, func(other *chunk) bool { return other == c })
		if c.visit.lastPace == 0 {
			r.trial = c
		}
	}
}

// keepsMemoryLocked reports whether the reader of c may read ahead although others wait. Otherwise the
// memory of each chunk that it finishes would go to a slow reader.
func (r *reader) keepsMemoryLocked(c *chunk, now time.Time) bool {
	if !c.consumed || max(c.pace(now), c.visit.lastPace) >= slowPace {
		return false
	}
	if c.visit.lastPace == 0 && c.pace(now) >= trialTime { // it must first show that it reads on
		return false
	}
	rival := r.nextExpressLocked(now)
	return rival == nil || rival.visit.lastPace/paceStep > c.pace(now)/paceStep
}

// makeExpressRoom is makeRoom for an express chunk, all of which must stay within limit. It also evicts
// the chunks of slow readers, first those that did not wait for their turn.
func (m *cache) makeExpressRoom(bytes, limit int64, now time.Time) bool {
	for _, c := range m.where(func(c *chunk) bool { return c.isExpress(now) }) {
		limit -= c.charge
	}
	for bytes <= limit {
		if m.makeRoom(bytes, requested) {
			return true
		}
		slow := m.where(func(c *chunk) bool { return c.phase == ready && c.pace(now) >= slowPace })
		if len(slow) == 0 {
			break
		}
		if at := slices.IndexFunc(slow, func(c *chunk) bool { return c.express }); at >= 0 {
			m.drop(slow[at])
		} else {
			m.drop(slices.MinFunc(slow, func(a, b *chunk) int { return a.visit.began.Compare(b.visit.began) }))
		}
	}
	return false
}
