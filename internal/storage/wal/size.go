package wal

import "time"

const (
	// heldWrites is how much of the current rate the log should hold. Snapshots begin when it is half full,
	// and have a third of this time before appends wait.
	heldWrites = 8 * time.Second
	// rateWindow is the shortest time over which the rate is measured.
	rateWindow = time.Second
	// freeShare is the part of the disk's free space that the limit may grow by.
	freeShare = 8
	// The limit falls by one part in shrinkShare at a time, and after shrinkPause at the earliest. That
	// gives snapshots time to make room, so that no append waits for it.
	shrinkShare = 8
	shrinkPause = 10 * time.Second
)

// sizing lets Options.SizeLimit follow the write rate, up to Options.SizeCeiling. Log.mu guards both.
type sizing struct {
	least   int64     // the limit that Open was given
	since   time.Time // when the rate was last measured
	written uint64    // Log.written then
	rate    float64   // bytes per second until then
	changed time.Time // when the limit last did
}

// bytesIn is how much is appended in some time, at the rate that was last measured.
func (s *sizing) bytesIn(span time.Duration) int64 { return int64(s.rate * span.Seconds()) }

// beginSizing gives a log that an earlier process has let grow a limit with room for what it holds.
func (l *Log) beginSizing() {
	now := time.Now()
	l.sizing = sizing{least: l.opts.SizeLimit, since: now, changed: now}
	if used := l.usedLocked(); used > l.opts.slowAbove() {
		l.opts.SizeLimit = max(l.opts.SizeLimit, min(used/2*3, l.opts.SizeCeiling))
	}
}

// Resize adapts the size limit to the write rate. The log does so at each new file. The owner must call
// it every few seconds, so that an idle log shrinks.
func (l *Log) Resize() {
	wanted, due := l.wantedSize(time.Now())
	if !due {
		return
	}
	if wanted > l.sizing.least {
		free, _ := l.opts.FS.Free(l.opts.Dir) // none if that is not known
		wanted = min(wanted, l.sizing.least+int64(free/freeShare))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.approachLocked(wanted, time.Now())
}

// wantedSize returns the limit for the rate since the last measurement, if another is due.
func (l *Log) wantedSize(now time.Time) (wanted int64, due bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &l.sizing
	passed := now.Sub(s.since)
	if passed < rateWindow {
		return 0, false
	}
	s.rate = float64(l.written-s.written) / passed.Seconds()
	s.since = now
	s.written = l.written
	return max(min(s.bytesIn(heldWrites), l.opts.SizeCeiling), s.least), true
}

func (l *Log) approachLocked(wanted int64, now time.Time) {
	limit := l.opts.SizeLimit
	if wanted < limit {
		crowded := l.usedLocked() > limit/3*2
		if crowded || now.Sub(l.sizing.changed) < shrinkPause {
			return
		}
		wanted = max(wanted, limit-limit/shrinkShare)
		l.prepare.Signal() // it may have too many spares
	}
	l.opts.SizeLimit = wanted
	l.sizing.changed = now
}

// SizeLimit returns the current limit.
func (l *Log) SizeLimit() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.opts.SizeLimit
}

// Growth returns by how many bytes the files may still grow within the configured limit. A limit that has risen
// with the write rate needs no room set aside, because it takes only a share of what is free.
func (l *Log) Growth() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return max(l.sizing.least-l.sizeLocked(), 0)
}

// mostSparesLocked grows with the limit, because a round of snapshots frees that much more at once.
func (l *Log) mostSparesLocked() int { return int(maxSpares * l.opts.SizeLimit / l.sizing.least) }

// surplusLocked reports whether the log has spares that it should give back to the file system.
func (l *Log) surplusLocked() bool {
	if len(l.spares) == 0 || l.next == nil {
		return false
	}
	return l.tight || len(l.spares) > l.mostSparesLocked() || l.sizeLocked() > l.opts.SizeLimit
}
