package jobs

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	hangLimit = 2 * time.Minute
	// These keep the report small that a node sends to each peer every second.
	maxPerKind, maxPartitions, maxCause = 10, 10, 800
)

// A Board holds a node's attempts that run or have failed. The zero value is ready, and a nil Board discards
// all notes. It is safe for concurrent use, and holds its lock during no callback.
//
// The key of a note is any comparable value that tells the cases of a Kind apart, such as a partition.
type Board struct {
	mu      sync.Mutex
	entries map[instance]entry
	watched []func() []Problem

	seen map[[7]string]time.Time // since when each watched problem exists; belongs to Problems
}

// Failure is the result of an attempt. Only Err is required, and without it the attempt has succeeded.
type Failure struct {
	Err error
	Subjects
	Amount int64
	Advice string
	As     *Kind        // the row to report, if the error calls for another
	While  func() bool  // the failure also ends once this returns false; it must not block
	Retry  func() error // for work that has no loop of its own; Board.Retry calls it until it returns nil

	Since time.Time // of the failures in a row; set by the board
}

type instance struct {
	kind *Kind
	key  any
}

type entry struct {
	Failure
	running time.Time // zero between attempts
	last    time.Time // of the failures in a row
}

func (b *Board) update(i instance, change func(*entry)) (e entry) {
	if b == nil {
		change(&e)
		return e
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	e = b.entries[i]
	if change(&e); e.running.IsZero() && e.Err == nil {
		delete(b.entries, i)
	} else if b.entries == nil {
		b.entries = map[instance]entry{i: e}
	} else {
		b.entries[i] = e
	}
	return e
}

// Begin notes that an attempt has started or made progress. It counts as hanging until its result follows.
func (k *Kind) Begin(b *Board, key any) {
	b.update(instance{k, key}, func(e *entry) { e.running = time.Now() })
}

// Note records the result of an attempt. A nil error clears the case, also when its work is given up.
func (k *Kind) Note(b *Board, key any, err error) { k.Report(b, key, Failure{Err: err}) }

// Report is Note with details. It returns since when the attempts have failed.
func (k *Kind) Report(b *Board, key any, f Failure) (since time.Time) {
	return b.update(instance{k, key}, func(e *entry) {
		now := time.Now()
		f.Since = cmp.Or(e.Since, now)
		if *e = (entry{}); f.Err != nil {
			e.Failure, e.last = f, now
		}
	}).Since
}

// Last returns the failure of a case, or the zero value.
func (k *Kind) Last(b *Board, key any) Failure {
	return b.update(instance{k, key}, func(*entry) {}).Failure
}

// Failures returns the current failures of some kinds, the oldest first, without waiting for a grace.
func (b *Board) Failures(kinds ...*Kind) (all []Failure) {
	for _, e := range b.current(func(k *Kind) bool { return slices.Contains(kinds, k) }) {
		if e.Err != nil {
			all = append(all, e.Failure)
		}
	}
	slices.SortFunc(all, func(a, b Failure) int { return a.Since.Compare(b.Since) })
	return all
}

// Watch adds a source whose problems are states and not attempts. Problems calls find, which must not block, and
// times each result that has a grace for as long as find keeps returning it.
func (b *Board) Watch(find func() []Problem) {
	if b != nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.watched = append(b.watched, find)
	}
}

// Retry repeats the work of Failure.Retry. The owner of the board calls it regularly.
func (b *Board) Retry() {
	for i, e := range b.current(nil) {
		if e.Retry != nil && e.Retry() == nil {
			b.resolve(i, e)
		}
	}
}

// current returns the entries of the wanted kinds, or of all for nil, and drops the failures that have ended.
func (b *Board) current(wanted func(*Kind) bool) map[instance]entry {
	if b == nil {
		return nil
	}
	b.mu.Lock()
	all := maps.Clone(b.entries)
	b.mu.Unlock()
	for i, e := range all {
		if wanted != nil && !wanted(i.kind) {
			delete(all, i)
		} else if e.running.IsZero() && (i.kind.Expiry > 0 && time.Since(e.last) > i.kind.Expiry || e.While != nil && !e.While()) {
			b.resolve(i, e)
			delete(all, i)
		}
	}
	return all
}

// resolve drops a failure, unless another has followed it.
func (b *Board) resolve(i instance, failure entry) {
	b.update(i, func(now *entry) {
		if now.last.Equal(failure.last) {
			*now = entry{running: now.running}
		}
	})
}

// Problems returns what has outlasted its grace, merged and limited. The owner of the board calls it
// regularly, from one goroutine.
func (b *Board) Problems() (limited []Problem) {
	ofKind := map[[2]string]int{}
	for _, p := range Merge(append(b.noted(), b.found()...)) {
		kind, listed := [2]string{p.Name, p.What}, min(len(p.Partitions), maxPartitions)
		if ofKind[kind]++; ofKind[kind] <= maxPerKind {
			p.Partitions, p.More, p.Cause = p.Partitions[:listed], len(p.Partitions)-listed, Shorten(p.Cause, maxCause)
			limited = append(limited, p)
		}
	}
	return limited
}

func (b *Board) noted() (all []Problem) {
	for i, e := range b.current(nil) {
		k, lasted := cmp.Or(e.As, i.kind), time.Since(e.Since)
		if k.Expiry > 0 {
			lasted = e.last.Sub(e.Since)
		}
		if !e.running.IsZero() && time.Since(e.running) >= hangLimit {
			e.Since, e.Err = e.running, fmt.Errorf("an attempt has made no progress for %v", hangLimit)
		} else if e.Err == nil || lasted < k.Grace {
			continue
		}
		all = append(all, Problem{
			Kind: *k, Subjects: e.Subjects, Count: 1, Amount: e.Amount, Cause: e.Err.Error(), Advice: e.Advice, Seconds: int64(time.Since(e.Since).Seconds()),
		})
	}
	return all
}

func (b *Board) found() (all []Problem) {
	b.mu.Lock()
	watched := b.watched
	b.mu.Unlock()
	seen, now := map[[7]string]time.Time{}, time.Now()
	for _, find := range watched {
		for _, p := range find() {
			if p.Count = 1; p.Grace > 0 {
				key := [7]string{p.Name, p.What, p.Mirror, p.Group, p.Topic, p.Key, fmt.Sprint(p.Partitions)}
				seen[key] = cmp.Or(b.seen[key], now)
				if p.Seconds = int64(now.Sub(seen[key]).Seconds()); now.Sub(seen[key]) < p.Grace {
					continue
				}
			}
			all = append(all, p)
		}
	}
	b.seen = seen
	return all
}
