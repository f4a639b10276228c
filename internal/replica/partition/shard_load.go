package partition

import (
	"sync/atomic"
	"time"
)

// A shard applies its entries on one goroutine. It is overloaded if that was at work for half of a loadWindow.
// It is backlogged if its leader had writes that it could not propose for half of each of backlogWindows.
// Windows in which the node's appends have waited for the disk do not count, because a split would not help.
const (
	loadWindow     = 10 * time.Second
	backlogWindows = 3
	// minBacklogRate is the bytes per second that a backlogged shard commits at least. Its halves then exceed
	// busyRate, and are not merged again.
	minBacklogRate = 4 * busyRate
	// maxBacklogGap is the longest time between commits that counts as delay. A longer one is an outage.
	maxBacklogGap = 2 * time.Second
)

// A loadSample describes one call of ApplyBatch.
type loadSample struct {
	began, ended time.Time
	bytes        int
	backlog      bool   // see Queue.hasBacklog
	waits        uint64 // seglog.Writer.Waits
}

// loadSums are the samples of one window.
type loadSums struct {
	since   time.Time
	waits   uint64 // at that start
	worked  time.Duration
	backlog time.Duration
	bytes   int64
}

// load finds out what limits a shard. Changes need applyMu.
type load struct {
	window   loadSums
	last     time.Time // the end of the previous sample
	backlogs int       // consecutive windows with a backlog

	overloaded, backlogged expiry
}

func (l *load) add(s loadSample) {
	l.window.worked += s.ended.Sub(s.began)
	l.window.bytes += int64(s.bytes)
	if gap := s.ended.Sub(l.last); s.backlog && gap <= maxBacklogGap {
		l.window.backlog += gap
	}
	l.last = s.ended
	if s.ended.Sub(l.window.since) >= loadWindow {
		l.endWindow(s.ended, s.waits)
	}
}

func (l *load) endWindow(now time.Time, waits uint64) {
	w := l.window
	l.window = loadSums{since: now, waits: waits}
	passed := now.Sub(w.since)
	diskKeptUp := waits == w.waits
	if diskKeptUp && w.worked >= passed/2 {
		l.overloaded.extend(now)
	}
	rate := float64(w.bytes) / passed.Seconds()
	if !diskKeptUp || w.backlog < passed/2 || rate < minBacklogRate {
		l.backlogs = 0
		return
	}
	l.backlogs++
	if l.backlogs >= backlogWindows {
		l.backlogged.extend(now)
	}
}

func (l *load) restart(now time.Time) {
	l.window = loadSums{since: now, waits: l.window.waits}
	l.backlogs = 0
	l.overloaded.until.Store(nil)
	l.backlogged.until.Store(nil)
}

// An expiry is a finding that outlasts the next window. It is safe for concurrent use.
type expiry struct{ until atomic.Pointer[time.Time] }

func (e *expiry) extend(now time.Time) { e.until.Store(new(now.Add(2 * loadWindow))) }

func (e *expiry) holds(now time.Time) bool {
	until := e.until.Load()
	return until != nil && now.Before(*until)
}

// hasBacklog reports whether a full entry of writes is waiting. The proposer never holds that much back to
// gather more. It takes two partitions, because no split divides the writes of one.
func (q *Queue) hasBacklog() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.queued >= maxEntryBytes && len(q.waiting) > 1
}

// Overloaded reports whether applying entries has recently taken half of the time.
func (s *Shard) Overloaded() bool { return s.load.overloaded.holds(time.Now()) }

// Backlogged reports whether writes have recently waited half of the time for earlier entries to commit.
func (s *Shard) Backlogged() bool { return s.load.backlogged.holds(time.Now()) }
