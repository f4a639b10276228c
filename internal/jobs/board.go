// Package jobs lets a node's background jobs and fallback modes report to health.
//
// A job notes the result of each attempt on the node's board, and health shows the failures that last.
// The board travels with the node's logger, so whatever can log a failure can report it. With any other
// logger, as in a command, notes are discarded.
//
// A new job needs a line in jobs.go and a call. A failure ends with a success, with its subject, or
// when it stops repeating, so idle partitions cost nothing.
package jobs

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	defaultGrace = 10 * time.Second
	hangLimit    = 2 * time.Minute
	maxCause     = 400 // bytes
)

// Job is a kind of background work, or a mode. Its methods are safe for concurrent use, and take no
// lock but the board's. Their key is any comparable value that tells instances apart, such as partitions.
type Job struct {
	what, remedy string
	harmless     bool          // it needs no action, or another finding asks for it
	grace        time.Duration // how long a failure must last; 0: defaultGrace
	// expiry is for a job that may never note a success. Its failures count only while they repeat within this time.
	expiry time.Duration
}

// Problem is a job that keeps failing or hangs, or a mode that is in force.
type Problem struct {
	What     string `json:"what"`
	Remedy   string `json:"remedy"`
	Harmless bool   `json:"harmless,omitempty"`
	Count    int    `json:"count"` // of instances; Cause and Seconds are those of the oldest
	Cause    string `json:"cause"`
	Seconds  int64  `json:"seconds"`
}

type instance struct {
	job *Job
	key any
}

type entry struct {
	running     time.Time // zero between attempts
	first, last time.Time // of the failures in a row
	cause       string
	applies     func() bool  // may be nil
	retry       func() error // may be nil
}

// A board holds only the instances that run or have failed.
type board struct {
	mu      sync.Mutex
	entries map[instance]entry
}

type handler struct {
	slog.Handler
	board *board
}

func (h handler) WithAttrs(a []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(a), h.board}
}
func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.board}
}

// Attach returns log with a new board, unless it has one. Loggers that are derived from it share the board.
func Attach(log *slog.Logger) *slog.Logger {
	if boardOf(log) != nil {
		return log
	}
	return slog.New(handler{log.Handler(), &board{entries: map[instance]entry{}}})
}

func boardOf(log *slog.Logger) *board {
	if log == nil {
		return nil
	}
	h, _ := log.Handler().(handler)
	return h.board
}

func (b *board) update(i instance, change func(*entry)) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.entries[i]
	if change(&e); e.running.IsZero() && e.first.IsZero() {
		delete(b.entries, i)
	} else {
		b.entries[i] = e
	}
}

// Begin notes that an attempt has started or made progress. It counts as hanging until Note follows.
func (j *Job) Begin(log *slog.Logger, key any) {
	boardOf(log).update(instance{j, key}, func(e *entry) { e.running = time.Now() })
}

// Note records the result of an attempt. A nil error clears the instance, also when its work is given up.
// So that health can hide names, err must write them as topic/partition, group %q or transactional id %q.
func (j *Job) Note(log *slog.Logger, key any, err error) { j.NoteWhile(log, key, err, nil) }

// NoteWhile is Note for a failure that also ends once applies returns false. applies must not block.
func (j *Job) NoteWhile(log *slog.Logger, key any, err error, applies func() bool) {
	j.note(log, key, err, applies, nil)
}

// NoteRetry is Note for work that has no loop of its own. Retry calls retry until that returns nil.
func (j *Job) NoteRetry(log *slog.Logger, key any, err error, retry func() error) {
	j.note(log, key, err, nil, retry)
}

func (j *Job) note(log *slog.Logger, key any, err error, applies func() bool, retry func() error) {
	boardOf(log).update(instance{j, key}, func(e *entry) {
		if err == nil {
			*e = entry{}
			return
		}
		now := time.Now()
		*e = entry{first: cmp.Or(e.first, now), last: now, cause: Shorten(err.Error(), maxCause), applies: applies, retry: retry}
	})
}

// Retry repeats the failed work of NoteRetry. The owner of the board calls it regularly.
func Retry(log *slog.Logger) {
	b := boardOf(log)
	for i, e := range b.snapshot() {
		if e.retry != nil && e.retry() == nil {
			b.resolve(i, e)
		}
	}
}

func (b *board) snapshot() map[instance]entry {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.entries)
}

// resolve drops a failure, unless another has followed it.
func (b *board) resolve(i instance, failure entry) {
	b.update(i, func(now *entry) {
		if now.last.Equal(failure.last) {
			*now = entry{running: now.running}
		}
	})
}

// Shorten makes one line of at most limit bytes. It cuts between words, because part of a name could not be hidden.
func Shorten(text string, limit int) string {
	if text = strings.ReplaceAll(text, "\n", "; "); len(text) <= limit {
		return text
	}
	return text[:max(strings.LastIndexAny(text[:limit], " /"), 0)]
}

// Problems returns one problem for each job that has any, in a fixed order. It also drops the failures
// that have ended, so the owner of the board calls it regularly.
func Problems(log *slog.Logger) []Problem {
	b := boardOf(log)
	var all []Problem
	for i, e := range b.snapshot() {
		j, lasted := i.job, time.Since(e.first)
		if j.expiry > 0 {
			lasted = e.last.Sub(e.first)
		}
		switch {
		case !e.running.IsZero() && time.Since(e.running) >= hangLimit:
			e.first, e.cause = e.running, fmt.Sprintf("an attempt has made no progress for %v", hangLimit)
		case e.first.IsZero():
			continue
		case e.running.IsZero() && (j.expiry > 0 && time.Since(e.last) > j.expiry || e.applies != nil && !e.applies()):
			b.resolve(i, e)
			continue
		case lasted < cmp.Or(j.grace, defaultGrace):
			continue
		}
		all = append(all, Problem{j.what, j.remedy, j.harmless, 1, e.cause, int64(time.Since(e.first).Seconds())})
	}
	return Merge(all)
}

// Merge sorts problems, and returns one for each job.
func Merge(all []Problem) (merged []Problem) {
	slices.SortFunc(all, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.What, b.What), cmp.Compare(b.Seconds, a.Seconds), cmp.Compare(a.Cause, b.Cause))
	})
	for _, p := range all {
		if last := len(merged) - 1; last >= 0 && merged[last].What == p.What {
			merged[last].Count += p.Count
		} else {
			merged = append(merged, p)
		}
	}
	return merged
}
