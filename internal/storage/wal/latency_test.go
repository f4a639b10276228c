package wal

import (
	"testing"
	"time"
)

// What was handed over at a time is in the first batch that was begun after it,
// unless that may have been forgotten.
func TestSynced(t *testing.T) {
	l := new(Log)
	start := time.Now()
	at := func(ms int) time.Time { return start.Add(time.Duration(ms) * time.Millisecond) }
	note := func(from, to int) {
		for i := from; i < to; i++ { // each takes 4 ms of 10
			l.commits.note(at(10*i+4), 4*time.Millisecond)
		}
	}
	check := func(after, began int) {
		t.Helper()
		b, e, ok := l.Synced(at(after))
		if ok != (began >= 0) || ok && (!b.Equal(at(began)) || !e.Equal(at(began+4))) {
			t.Errorf("at %d ms: %v %v %v", after, b.Sub(start), e.Sub(start), ok)
		}
	}
	check(0, -1)
	note(0, 3)
	check(0, 0)
	check(1, 10)
	check(20, 20)
	check(21, -1)
	note(3, 600)
	check(100, -1)
	check(5881, 5890)
}
