package wal

import (
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// This file schedules the rounds that enforce Options.MaxAge, and purge.go does their work on the
// files. See "The age limit" in DESIGN.md.

// The steps of a round, in eighths of MaxAge after its oldest record was written.
const (
	markAt      = 4 // everything written so far becomes old
	releaseAt   = 5 // owners are asked to release old entries
	purgeAt     = 6 // the files are purged if the owners are done
	lastPurgeAt = 7 // the files are purged in any case
)

// maxLateWait bounds how long a round that begins late, as after a start, waits for the owners.
const maxLateWait = 30 * time.Second

// aging is the state of the rounds. It is guarded by Log.mu.
type aging struct {
	round   uint64    // given to records that are written now; those of lower rounds are old
	oldest  time.Time // no file has an older record; zero if none has any
	unsaved bool      // the bounds file lacks the present value of oldest
	pending time.Time // the base of the next round; zero if none is needed

	base    time.Time // from which the steps of the running round count; zero between rounds
	marked  time.Time
	expired []*Group  // with old records in live entries, by id
	purging time.Time // when the purge began; zero if none runs
	retry   time.Time // when to wake the purge again
	wake    bool      // the committer has to look at the purge

	held        []*Group // those of expired that the last purge has kept
	heldEntries uint64   // their old entries at that time
}

func (a *aging) old(round uint64) bool { return round != 0 && round < a.round }

// isRecord reports whether an entry carries data that the age limit applies to.
func isRecord(typ raft.LogType, data []byte) bool { return typ == raft.LogCommand && len(data) > 0 }

// noteEntryLocked is called for each new entry that has reached a file.
func (l *Log) noteEntryLocked(g *Group, entry *raft.Log, seq uint64) {
	if l.opts.MaxAge <= 0 || !isRecord(entry.Type, entry.Data) {
		return
	}
	a, f := &l.age, l.fileLocked(seq)
	g.lastRecord, f.records = entry.Index, earlier(f.records, a.round)
	if a.pending.IsZero() {
		a.pending = time.Now()
	}
	if a.oldest.IsZero() {
		a.oldest, a.unsaved = a.pending, true
		l.prepare.Signal()
	}
}

// resumeAging assumes records anywhere in the files of an earlier run.
func (l *Log) resumeAging() {
	if l.opts.MaxAge <= 0 {
		return
	}
	a, now := &l.age, time.Now()
	for _, f := range l.files {
		f.records, f.stale = a.round, stale{a.round, f.size}
	}
	if l.next != nil {
		l.next.stale = stale{a.round, l.next.size}
	}
	for _, s := range l.spares {
		s.stale = stale{a.round, l.opts.FileSize}
	}
	age := now.Sub(time.Unix(0, l.bounds.since))
	if l.bounds.since == 0 {
		age, a.unsaved = 0, true
	} else if age < 0 { // the clock was set back, so the age is unknown
		age = l.opts.MaxAge
	}
	a.oldest = now.Add(-age)
	a.pending = a.oldest
}

// Expired names the entries of a group that its owner must release.
type Expired struct{ Group, UpTo uint64 }

// Expire enforces MaxAge, and must be called many times within it. It returns the entries that
// should be released within the given time, which is negative if they are late. It does no I/O.
func (l *Log) Expire() (expired []Expired, within time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	a, now, eighth := &l.age, time.Now(), l.opts.MaxAge/8
	released := func(g *Group) bool { return g.oldEntriesLocked() == 0 }
	a.expired, a.held = slices.DeleteFunc(a.expired, released), slices.DeleteFunc(a.held, released)
	if a.base.IsZero() {
		a.followHeld(now)
		if !a.pending.IsZero() && now.Sub(a.pending) >= markAt*eighth {
			l.markLocked(now)
		}
	}
	due := a.held
	if age := now.Sub(a.base); !a.base.IsZero() && age >= releaseAt*eighth {
		due, within = a.expired, purgeAt*eighth-age
		if len(due) == 0 && within <= 0 || age >= lastPurgeAt*eighth && now.Sub(a.marked) >= l.lateWait() {
			l.drivePurgeLocked(now)
		}
	}
	for _, g := range due {
		expired = append(expired, Expired{g.id, min(g.lastOld, g.lastLocked())})
	}
	return expired, within
}

func (l *Log) lateWait() time.Duration { return min(l.opts.MaxAge/8, maxLateWait) }

// markLocked begins a round.
func (l *Log) markLocked(now time.Time) {
	a := &l.age
	a.round++
	a.base, a.marked, a.pending, a.expired = a.pending, now, time.Time{}, nil
	for _, id := range slices.Sorted(maps.Keys(l.groups)) {
		g := l.groups[id]
		if g.lastOld = g.lastRecord; g.oldEntriesLocked() > 0 {
			a.expired = append(a.expired, g)
		}
	}
}

// drivePurgeLocked begins the purge, or retries it at growing intervals.
func (l *Log) drivePurgeLocked(now time.Time) {
	a := &l.age
	if a.purging.IsZero() {
		a.purging, a.retry = now, now
		a.held, a.heldEntries = slices.Clone(a.expired), oldEntriesLocked(a.expired)
	}
	if now.Before(a.retry) {
		return
	}
	a.retry = now.Add(min(now.Sub(a.purging)/4, l.lateWait()))
	l.again = l.noSpace != nil
	l.prepare.Signal()
	l.wakePurgeLocked()
}

// finish ends a round whose purge is complete.
func (a *aging) finish() {
	a.base, a.purging = time.Time{}, time.Time{}
	if a.heldEntries == 0 {
		a.oldest, a.unsaved = a.pending, true
	}
}

// followHeld schedules a round if entries that the last purge has kept were released since. After
// the last of them, it is due at once.
func (a *aging) followHeld(now time.Time) {
	switch left := oldEntriesLocked(a.held); {
	case left == a.heldEntries:
	case left == 0:
		a.pending = a.oldest
	case a.pending.IsZero():
		a.pending = now
	}
}

// oldEntriesLocked counts the live entries up to the last old record.
func (g *Group) oldEntriesLocked() uint64 {
	if g.lastOld < g.first {
		return 0
	}
	return min(g.lastOld-g.first+1, uint64(len(g.slots)))
}

func oldEntriesLocked(groups []*Group) (n uint64) {
	for _, g := range groups {
		n += g.oldEntriesLocked()
	}
	return n
}

// Overdue describes how a log exceeds MaxAge. It is zero if the log does not.
type Overdue struct {
	By      time.Duration
	Held    []uint64 // the groups whose owners have not released old entries
	Stalled bool     // the running round is late itself, as on a full disk
}

// Overdue reports whether the files may hold records that are older than MaxAge. After Open it
// first allows some time to catch up.
func (l *Log) Overdue() (o Overdue) {
	l.mu.Lock()
	defer l.mu.Unlock()
	a, grace := &l.age, 2*l.lateWait()
	if a.oldest.IsZero() || time.Since(a.oldest) <= l.opts.MaxAge || time.Since(l.opened) < grace {
		return o
	}
	o.By = time.Since(a.oldest) - l.opts.MaxAge
	o.Stalled = !a.base.IsZero() && time.Since(a.base) > l.opts.MaxAge && time.Since(a.marked) > grace
	for _, g := range a.held {
		o.Held = append(o.Held, g.id)
	}
	return o
}
