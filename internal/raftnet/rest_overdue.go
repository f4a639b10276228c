package raftnet

import "time"

// While a follower rests, commits depend on the others. An entry that is not committed in twice the usual
// time is overdue, and ends all rests.
const minOverdue, maxOverdue = 2 * time.Millisecond, 10 * time.Millisecond

// commitWatch times one entry at a time. It is guarded by rests.mu.
type commitWatch struct {
	stored  uint64 // the leader's newest entry
	watched uint64 // the entry that is timed, or 0
	overdue uint64 // the last entry that was
	since   time.Time
	usual   time.Duration
	timer   *time.Timer
}

func (w *commitWatch) end() {
	w.usual += (min(time.Since(w.since), maxOverdue) - w.usual) / 8
	w.watched = 0
}

// NoteStored tells the transport of a leader's newest entry.
func (t *Transport) NoteStored(index uint64) {
	t.rests.mu.Lock()
	defer t.rests.mu.Unlock()
	t.rests.watch.stored = index
	t.watchCommitLocked(0)
}

// NoteCommitted tells it that the entries up to an index are committed.
func (t *Transport) NoteCommitted(index uint64) {
	t.rests.mu.Lock()
	defer t.rests.mu.Unlock()
	if w := &t.rests.watch; w.watched != 0 && index >= w.watched {
		w.end()
		w.timer.Stop()
		t.watchCommitLocked(index)
	}
}

// watchCommitLocked times the newest entry, if it follows an index and a follower rests.
func (t *Transport) watchCommitLocked(after uint64) {
	w := &t.rests.watch
	if w.watched != 0 || w.stored <= after || len(t.rests.resting) == 0 {
		return
	}
	w.watched, w.since = w.stored, time.Now()
	if limit := min(max(2*w.usual, minOverdue), maxOverdue); w.timer == nil {
		w.timer = time.AfterFunc(limit, t.checkOverdue)
	} else {
		w.timer.Reset(limit)
	}
}

func (t *Transport) checkOverdue() {
	committed := (*t.committed.Load())()
	t.rests.mu.Lock()
	defer t.rests.mu.Unlock()
	w := &t.rests.watch
	watched := w.watched
	if watched == 0 {
		return
	}
	if w.end(); committed >= watched {
		t.watchCommitLocked(committed)
		return
	}
	w.overdue = watched
	t.rests.endAllLocked()
}
