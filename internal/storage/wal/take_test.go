package wal

import (
	"slices"
	"syscall"
	"testing"
	"time"
)

func TestBatchLimitFollowsTheDisk(t *testing.T) {
	for _, c := range []struct {
		name        string
		fsync       time.Duration
		rate        int64 // bytes per second
		least, most int64
	}{
		{"fast", 200 * time.Microsecond, 1 << 30, maxBatch, maxBatch},
		{"at a cap", 200 * time.Microsecond, 12 << 20, 1 << 20, 2 << 20},
		{"slow fsyncs", time.Second, 1 << 30, firstBatch, maxBatch},
	} {
		limit := batchLimit{bytes: firstBatch}
		for range 100 {
			bytes := limit.next()
			limit.wrote(bytes, 8, c.fsync+time.Duration(bytes)*time.Second/time.Duration(c.rate))
		}
		if limit.bytes < c.least || limit.bytes > c.most {
			t.Errorf("%s: batches of %d bytes, want %d to %d", c.name, limit.bytes, c.least, c.most)
		}
	}
}

// Votes and small requests go ahead of other groups' entries, never of their own group's.
func TestChooseKeepsEachGroupInOrder(t *testing.T) {
	busy, voter, light := new(Group), new(Group), new(Group)
	all := []*request{
		{group: busy, op: opAppend, size: minBatch},
		{group: busy, op: opAppend, size: minBatch},
		{group: busy, op: opAppend, size: 100},
		{group: voter, op: opAppend, size: 64 << 10},
		{group: voter, op: opValue, size: 50},
		{group: light, op: opAppend, size: 100},
	}
	c := new(committer)
	for _, want := range [][]int{{3, 4, 5}, {0, 3, 4, 5}} { // large requests get every other turn
		c.choose(all, minBatch)
		var chosen []int
		for i, r := range all {
			if r.chosen {
				r.chosen, chosen = false, append(chosen, i)
			}
		}
		if !slices.Equal(chosen, want) {
			t.Errorf("chose %v, want %v", chosen, want)
		}
	}
}

func TestBatchLimitSteps(t *testing.T) {
	const mib, ms = 1 << 20, time.Millisecond
	f := func(bytes int64, requests int, took time.Duration, want batchLimit) {
		t.Helper()
		b := batchLimit{2 * mib, ms, 3}
		b.wrote(bytes, requests, took)
		equal(t, b, want)
	}
	f(mib, 2, ms, batchLimit{8 * mib, ms, 4})
	f(mib-1, 2, ms, batchLimit{2 * mib, ms, 3})
	f(mib, 2, 100*ms, batchLimit{2 * mib, ms, 4})
	f(mib, 2, 200*ms, batchLimit{mib / 2, ms, 4})
	f(mib, 1, 200*ms, batchLimit{2 * mib, 200 * ms, 0})
	f(mib/2, 2, 200*ms, batchLimit{2 * mib, 200 * ms, 0})
	equal(t, (&batchLimit{bytes: mib, full: probeEvery}).next(), minBatch)
	equal(t, (&batchLimit{bytes: mib, full: probeEvery - 1}).next(), mib)
	equal(t, (&batchLimit{bytes: firstBatch, full: probeEvery}).next(), firstBatch)
}

func TestLongQueueIsTakenInParts(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		a, b, urgent := &Group{id: 1}, &Group{id: 2}, &Group{id: 3}
		urgent.SetUrgent(true)
		f := func(l *Log, want string) {
			t.Helper()
			for _, g := range []*Group{a, b, urgent, a} {
				l.enqueueLocked(&request{group: g, size: minBatch})
			}
			l.enqueueLocked(&request{group: b, op: opRemove})
			c, began := &committer{log: l, limit: batchLimit{bytes: minBatch}}, time.Now()
			var got []uint64
			for l.workLocked() {
				equal(t, l.Backlog(), time.Since(began))
				before := l.queuedBytes
				for _, r := range c.takeLocked(time.Now()) {
					got, before, l.takenBytes = append(got, r.group.id), before-r.size, l.takenBytes-r.size
				}
				equal(t, []any{l.queuedBytes, l.takenBytes, l.lazies}, []any{before, 0, min(len(l.queue), 1)})
				got = append(got, 0) // ends a batch
				time.Sleep(time.Second)
			}
			l.syncing = true
			equal(t, l.Backlog(), "0s")
			equal(t, got, want)
		}
		f(new(Log), "[3 0 1 0 2 0 1 2 0]")
		for _, l := range []*Log{{closed: true}, {fatal: syscall.EIO}, {noSpace: syscall.ENOSPC}} {
			f(l, "[1 2 3 1 2 0]")
		}
	})
}
