package wal

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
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

func TestSlowDiskIsMeasuredAndGathersWrites(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		var delay atomic.Int64
		l := roomy(t, vfs.NewFail(newMem(t), func(op vfs.Op, _ string) error {
			if op == vfs.OpSync {
				time.Sleep(time.Duration(delay.Load()) * time.Second)
			}
			return nil
		}), nil)
		began := time.Now()
		for i, seconds := range []int64{4, 1, 2} {
			delay.Store(seconds)
			must(t, l.Group(1).StoreLog(entry(uint64(i+1), 1, 1)))
			at, _ := l.LastSync()
			equal(t, time.Since(at), "0s")
		}
		equal(t, time.Since(began), 7*time.Second+2*maxSlowGather)
		equal(t, l.Recent(began), "[1s 2s 4s]")
		equal(t, l.Recent(began.Add(5*time.Second)), "[0s 1s 2s]")
		equal(t, l.Latency(began), Latency{3, 2 * time.Second})
		equal(t, l.Latency(time.Now()), Latency{})
	})
}
