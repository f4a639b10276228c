package wal

import (
	"slices"
	"sync"
	"time"
)

// commits remembers how long the last batches took to be durable: their write
// and their sync.
type commits struct {
	mu   sync.Mutex
	next int
	ring [512]commit
}

type commit struct {
	at   time.Time // it was durable
	took time.Duration
}

func (c *commits) note(at time.Time, took time.Duration) {
	c.mu.Lock()
	c.ring[c.next] = commit{at, took}
	c.next = (c.next + 1) % len(c.ring)
	c.mu.Unlock()
}

// Latency is how long batches took lately.
type Latency struct {
	Commits int           // batches that count, at most 512
	Median  time.Duration // of a write with its sync
}

// Latency returns that of the batches since a time.
func (l *Log) Latency(since time.Time) (lat Latency) {
	c := &l.commits
	c.mu.Lock()
	took := make([]time.Duration, 0, len(c.ring))
	for _, b := range c.ring {
		if b.at.After(since) {
			took = append(took, b.took)
		}
	}
	c.mu.Unlock()
	if lat.Commits = len(took); lat.Commits == 0 {
		return lat
	}
	slices.Sort(took)
	lat.Median = took[len(took)/2]
	return lat
}

// Recent returns what the last three batches took, sorted. Those before a time count as 0.
func (l *Log) Recent(since time.Time) (took [3]time.Duration) {
	c := &l.commits
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range took {
		if b := c.ring[(c.next+len(c.ring)-1-i)%len(c.ring)]; b.at.After(since) {
			took[i] = b.took
		}
	}
	slices.Sort(took[:])
	return took
}

// Synced tells when the first batch after a time was begun and when it was durable: it
// has what was handed to the log at that time. It knows the last 512.
func (l *Log) Synced(after time.Time) (began, ended time.Time, ok bool) {
	c := &l.commits
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.ring {
		b := &c.ring[(c.next+i)%len(c.ring)] // the oldest first
		if start := b.at.Add(-b.took); !b.at.IsZero() && !start.Before(after) {
			return start, b.at, i > 0 // else it may be in one that was forgotten
		}
	}
	return began, ended, false
}
