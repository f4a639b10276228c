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

func TestCommitTimes(t *testing.T) {
	var l Log
	second := func(n int64) time.Time { return time.Unix(n, 0) }
	for i := range int64(600) { // more than the ring holds
		l.commits.note(second(i), time.Duration(i%5))
	}
	for since, want := range map[int64]Latency{0: {512, 2}, 592: {7, 3}, 599: {}} {
		if got := l.Latency(second(since)); got != want {
			t.Errorf("since %d: got %v, want %v", since, got, want)
		}
	}
	if got := l.Recent(second(597)); got != [3]time.Duration{0, 3, 4} {
		t.Errorf("the last two took %v", got)
	}
}
