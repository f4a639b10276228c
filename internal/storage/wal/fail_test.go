package wal

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// TestFailureIsFinal: after a failed write or fsync nothing is accepted and
// nothing is tried again. Want of room is a failure too if an fsync finds it.
func TestFailureIsFinal(t *testing.T) {
	for _, c := range []struct {
		op   vfs.Op
		boom error
	}{{vfs.OpWrite, syscall.EIO}, {vfs.OpSync, syscall.EIO}, {vfs.OpSync, syscall.ENOSPC}} {
		t.Run(fmt.Sprintf("%s: %v", c.op, c.boom), func(t *testing.T) {
			var broken atomic.Bool
			var tried, fatal atomic.Int32
			opts := small(vfs.NewFail(newMem(t), func(o vfs.Op, name string) error {
				if broken.Load() && o == c.op && tried.Add(1) == 1 {
					return c.boom
				}
				return nil
			}))
			opts.OnFatal = func(err error) {
				if !errors.Is(err, c.boom) {
					t.Errorf("OnFatal(%v)", err)
				}
				fatal.Add(1)
			}
			l := open(t, opts)
			g := l.Group(1)
			must(t, g.StoreLogs(entries(1, 3, 1, 100)))
			until(t, "idle preparer", func() bool { l.mu.Lock(); defer l.mu.Unlock(); return l.reserve != nil })
			broken.Store(true)
			if err := g.StoreLogs(entries(4, 5, 1, 100)); !errors.Is(err, c.boom) {
				t.Fatalf("got %v", err)
			}
			for what, err := range map[string]error{
				"StoreLogs": g.StoreLogs(entries(4, 5, 1, 100)), "DeleteRange": g.DeleteRange(1, 2), "Truncate": g.DeleteRange(3, 3),
				"Set": g.Set([]byte("a"), nil), "SetUint64": g.SetUint64([]byte("LastVoteTerm"), 1),
				"Vote": g.Set([]byte("LastVoteCand"), nil), "Drop": l.Drop(1),
			} {
				if !errors.Is(err, c.boom) {
					t.Errorf("%s: got %v", what, err)
				}
			}
			wantRange(t, g, 1, 3) // reads go on
			wantEntry(t, g, entry(3, 1, 100))
			if err := l.Close(); !errors.Is(err, c.boom) {
				t.Fatalf("close: %v", err)
			}
			if fatal.Load() != 1 || tried.Load() != 1 {
				t.Fatalf("OnFatal called %d times, %d operations tried", fatal.Load(), tried.Load())
			}
		})
	}
}

// TestBelievedIsDurable: what Open finds after a failed fsync, a power loss does not
// take back, whatever the fsync was for.
func TestBelievedIsDurable(t *testing.T) {
	for op, c := range map[vfs.Op]struct{ first, syncs int64 }{ // Open needs fewer than first
		vfs.OpSync: {10, 30}, vfs.OpSyncDir: {3, 5},
	} {
		t.Run(string(op), func(t *testing.T) {
			for n := range c.syncs {
				believedCase(t, op, c.first+n)
			}
		})
	}
}

// believedCase has all syncs of a kind fail but the first ones.
func believedCase(t *testing.T, failing vfs.Op, after int64) {
	m := newMem(t)
	var syncs atomic.Int64
	l := open(t, small(vfs.NewFail(m, func(op vfs.Op, _ string) error {
		if op == failing && syncs.Add(1) > after {
			return syscall.EIO
		}
		return nil
	})))
	for i := uint64(1); l.Group(1).StoreLog(entry(i, 1, 3000)) == nil; i++ {
	}
	l.Close()
	l = open(t, small(m))
	last, err := l.Group(1).LastIndex()
	must(t, err)
	m.Crash(nil)
	l.Close()
	l = open(t, small(m))
	wantRange(t, l.Group(1), min(last, 1), last)
	must(t, l.Group(1).StoreLog(entry(last+1, 1, 100)))
}

// TestFullDisk: entries are refused, votes and truncations are not, and all is
// well when there is space again.
func TestFullDisk(t *testing.T) {
	m := newMem(t)
	opts := small(m)
	l := open(t, opts)
	g, h := l.Group(1), l.Group(2)
	must(t, h.StoreLogs(entries(1, 5, 1, 100)))
	until(t, "reserve", func() bool { l.mu.Lock(); defer l.mu.Unlock(); return l.reserve != nil })
	m.SetCapacity(l.Stats().SizeBytes)
	last := uint64(0)
	var err error
	for err == nil {
		if err = g.StoreLogs(entries(last+1, last+2, 1, 1000)); err == nil {
			last += 2
		}
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("got %v", err)
	}
	wantRange(t, g, 1, last)
	wantEntry(t, g, entry(last, 1, 1000))
	if !l.Stats().Full || !l.Refuses() {
		t.Fatal("not full")
	}
	for range 1000 { // who asks must not make the committer believe that there is space
		l.mu.Lock()
		l.noSince = time.Time{}
		l.mu.Unlock()
		if !l.Refuses() || !l.Stats().Full {
			t.Fatal("not full while the log looks for space")
		}
	}
	for err == nil || last == 0 { // up to the last byte
		err = h.StoreLog(entry(6, 1, 0))
	}
	for i := uint64(1); i < 200; i++ { // more than the current file has room for
		must(t, g.SetUint64([]byte("CurrentTerm"), i))
	}
	must(t, g.SetUint64([]byte("LastVoteTerm"), 9))
	must(t, g.Set([]byte("LastVoteCand"), []byte("9")))
	m.SetCapacity(0)
	until(t, "sign of space", func() bool { return !l.Refuses() })
	until(t, "space", func() bool {
		err := g.StoreLogs(entries(last+1, last+10, 1, 1000))
		if err != nil && !errors.Is(err, syscall.ENOSPC) {
			t.Fatal(err)
		}
		return err == nil
	})
	must(t, l.Close())
	l = open(t, opts)
	wantRange(t, l.Group(1), 1, last+10)
	wantValue(t, l.Group(1), "LastVoteCand", "9")
}

// TestNoRoomInPlace: on a file system that copies on write a full disk refuses writes to
// files that were prepared, too. They wait for room, whatever they are for.
func TestNoRoomInPlace(t *testing.T) {
	m := newMem(t)
	var full atomic.Bool
	refused := make(chan string, 1)
	opts := small(vfs.NewFail(m, func(op vfs.Op, name string) error {
		if full.Load() && (op == vfs.OpWrite || op == vfs.OpRename) {
			select {
			case refused <- name:
			default:
			}
			return syscall.ENOSPC
		}
		return nil
	}))
	opts.OnFatal = func(err error) { t.Error(err) }
	l := open(t, opts)
	g := l.Group(1)
	const last = 100 // entries, in several files
	done := make(chan error, 1)
	go func() {
		var err error
		for i := uint64(1); i <= last && err == nil; i++ {
			err = g.StoreLog(entry(i, 1, 2000))
		}
		done <- err
	}()
	for range 10 {
		full.Store(true)
		select {
		case <-refused:
		case err := <-done:
			done <- err
		}
		full.Store(false)
	}
	must(t, <-done)
	full.Store(true)
	go func() { done <- g.Set([]byte("a"), []byte("b")) }()
	<-refused
	until(t, "the log hangs", func() bool { at, running := l.LastSync(); return running && time.Since(at) > retryAfter })
	full.Store(false)
	must(t, <-done)
	must(t, l.Close())
	l = open(t, small(m))
	wantRange(t, l.Group(1), 1, last)
	wantEntry(t, l.Group(1), entry(last, 1, 2000))
	wantValue(t, l.Group(1), "a", "b")
}

// TestCloseWithoutRoom: a log whose files can't be renamed for want of room is closed in an
// orderly way.
func TestCloseWithoutRoom(t *testing.T) {
	m := newMem(t)
	var full atomic.Bool
	refused := make(chan struct{}, 1)
	opts := small(vfs.NewFail(m, func(op vfs.Op, _ string) error {
		if op != vfs.OpRename || !full.Load() {
			return nil
		}
		select {
		case refused <- struct{}{}:
		default:
		}
		return syscall.ENOSPC
	}))
	opts.OnFatal = func(err error) { t.Error(err) }
	l := open(t, opts)
	full.Store(true)
	stored := make(chan uint64)
	go func() {
		i := uint64(1)
		for l.Group(1).StoreLog(entry(i, 1, 2000)) == nil {
			i++
		}
		stored <- i - 1
	}()
	<-refused
	must(t, l.Close())
	last := <-stored
	l = open(t, small(m))
	wantRange(t, l.Group(1), min(last, 1), last)
}

// TestReserveIsForVotes: on a disk that stays full appends leave room for votes and
// terms, in the reserve and after a restart too.
func TestReserveIsForVotes(t *testing.T) {
	m := newMem(t)
	l := open(t, small(m))
	until(t, "reserve", func() bool { l.mu.Lock(); defer l.mu.Unlock(); return l.reserve != nil })
	m.SetCapacity(m.Used())
	last := uint64(0)
	fill := func() {
		t.Helper()
		for {
			err := l.Group(2).QueueLogs(entries(last+1, last+1, 1, 100))
			if errors.Is(err, syscall.ENOSPC) {
				return
			}
			must(t, err)
			last++
		}
	}
	for term := uint64(1); term <= 100; term++ {
		fill()
		must(t, l.Group(1).SetUint64([]byte("CurrentTerm"), term))
		if term == 50 {
			must(t, l.Close())
			l = open(t, small(m))
		}
	}
	wantRange(t, l.Group(2), 1, last)
}

// TestTruncateOnFullDisk: either it is refused, or the append that follows works.
func TestTruncateOnFullDisk(t *testing.T) {
	m := newMem(t)
	l := open(t, small(m))
	g := l.Group(1)
	until(t, "reserve", func() bool { l.mu.Lock(); defer l.mu.Unlock(); return l.reserve != nil })
	m.SetCapacity(l.Stats().SizeBytes)
	last := uint64(0)
	refused := false
	for range 200 {
		if err := g.StoreLogs(entries(last+1, last+2, 1, 1000)); err == nil {
			last += 2
		}
		if last < 4 {
			continue
		}
		switch err := g.DeleteRange(last, last); {
		case errors.Is(err, syscall.ENOSPC):
			refused = true
			wantRange(t, g, 1, last)
		case err != nil:
			t.Fatal(err)
		default:
			wantRange(t, g, 1, last-1)
			must(t, g.StoreLogs(entries(last, last, 2, 10000)))
		}
	}
	if !refused {
		t.Fatal("the disk never filled up")
	}
}

// TestSplitAppendIsUndone: a call too large for one file that fails half way
// leaves the last index as it was.
func TestSplitAppendIsUndone(t *testing.T) {
	m := newMem(t)
	opts := small(m)
	l := open(t, opts)
	g := l.Group(1)
	must(t, g.StoreLogs(entries(1, 60, 1, 1000)))
	wantRange(t, g, 1, 60)
	until(t, "reserve and next", func() bool { l.mu.Lock(); defer l.mu.Unlock(); return l.reserve != nil && l.next != nil })
	m.SetCapacity(l.Stats().SizeBytes)
	if err := g.StoreLogs(entries(61, 200, 1, 1000)); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("got %v", err)
	}
	wantRange(t, g, 1, 60)
	must(t, l.Close())
	l = open(t, opts)
	wantRange(t, l.Group(1), 1, 60)
}

func TestBadAppends(t *testing.T) {
	g := open(t, small(newMem(t))).Group(1)
	must(t, g.StoreLogs(entries(5, 9, 1, 10)))
	for name, logs := range map[string][]*raft.Log{
		"gap": entries(11, 12, 1, 10), "overlap": entries(9, 10, 1, 10), "zero": entries(0, 1, 1, 10),
		"gap within": {entry(10, 1, 10), entry(12, 1, 10)}, "too large": {{Index: 10, Term: 1, Data: make([]byte, maxOversized)}},
	} {
		if err := g.StoreLogs(logs); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
	if err := g.DeleteRange(6, 7); err == nil {
		t.Error("removed from the middle")
	}
	wantRange(t, g, 5, 9)
}

func TestClose(t *testing.T) {
	reg := prometheus.NewRegistry()
	opts := small(newMem(t))
	opts.Registerer = reg
	l := open(t, opts)
	g := l.Group(1)
	var wg sync.WaitGroup
	for i := range uint64(8) {
		wg.Go(func() {
			g := l.Group(i + 2)
			for j := uint64(1); ; j++ {
				if err := g.StoreLog(entry(j, 1, 10)); err != nil {
					if !errors.Is(err, ErrClosed) {
						t.Error(err)
					}
					return
				}
			}
		})
	}
	must(t, g.StoreLog(entry(1, 1, 10)))
	if metrics, err := reg.Gather(); err != nil || len(metrics) != 10 {
		t.Fatalf("%d metrics, %v", len(metrics), err)
	}
	must(t, l.Close())
	must(t, l.Close())
	wg.Wait()
	var log raft.Log
	for what, err := range map[string]error{"GetLog": g.GetLog(1, &log), "StoreLog": g.StoreLog(entry(2, 1, 1)), "DeleteRange": g.DeleteRange(1, 1)} {
		if !errors.Is(err, ErrClosed) {
			t.Errorf("%s: got %v", what, err)
		}
	}
	l2 := open(t, opts) // the same registerer again
	must(t, l2.Close())
}

// TestStuckDisk: LastSync shows it, and what was acknowledged can be read.
func TestStuckDisk(t *testing.T) {
	var stuck atomic.Bool
	release := make(chan struct{})
	opts := small(vfs.NewFail(newMem(t), func(o vfs.Op, name string) error {
		if o == vfs.OpSync && stuck.Load() {
			<-release
		}
		return nil
	}))
	l := open(t, opts)
	g := l.Group(1)
	must(t, g.StoreLog(entry(1, 1, 10)))
	until(t, "reserve", func() bool { l.mu.Lock(); defer l.mu.Unlock(); return l.reserve != nil })
	until(t, "idle", func() bool { _, running := l.LastSync(); return !running })
	stuck.Store(true)
	before := time.Now()
	done := make(chan error)
	go func() { done <- g.StoreLog(entry(2, 1, 10)) }()
	until(t, "running", func() bool { at, running := l.LastSync(); return running && !at.Before(before) })
	wantEntry(t, g, entry(1, 1, 10))
	wantRange(t, g, 1, 1)
	close(release)
	must(t, <-done)
	wantRange(t, g, 1, 2)
}

// TestSameValueWritesNothing: raft sets the term of every group at each start.
func TestSameValueWritesNothing(t *testing.T) {
	l := open(t, small(newMem(t)))
	g := l.Group(1)
	set := func() {
		must(t, g.SetUint64([]byte("CurrentTerm"), 3))
		must(t, g.SetUint64([]byte("LastVoteTerm"), 3))
		must(t, g.Set([]byte("LastVoteCand"), []byte("1")))
	}
	set()
	n := l.Stats().Fsyncs
	set()
	if m := l.Stats().Fsyncs; n != 2 || m != n {
		t.Fatalf("%d fsyncs, then %d", n, m)
	}
	// Half a vote is not visible.
	must(t, g.SetUint64([]byte("LastVoteTerm"), 4))
	if v, err := g.GetUint64([]byte("LastVoteTerm")); err != nil || v != 3 {
		t.Fatalf("got %d, %v", v, err)
	}
	if err := g.Set([]byte("LastVoteTerm"), []byte("x")); err == nil || !strings.Contains(err.Error(), "term") {
		t.Fatalf("got %v", err)
	}
}

// A leader with larger files may send an entry that fits none of these.
func TestOversizedEntries(t *testing.T) {
	opts := small(newMem(t))
	opts.SizeLimit *= 4
	l := open(t, opts)
	want := append(entries(1, 3, 1, 10), entry(4, 1, 40<<10), entry(5, 1, 10), entry(6, 1, 100<<10), entry(7, 1, 10))
	before := l.Position()
	must(t, l.Group(1).StoreLogs(want))
	after := l.Position()
	must(t, l.Close())
	l = open(t, opts)
	if l.Position() < after || after <= before {
		t.Errorf("positions %d, %d and %d", before, after, l.Position())
	}
	for _, e := range want {
		var got raft.Log
		if err := l.Group(1).GetLog(e.Index, &got); err != nil || !bytes.Equal(got.Data, e.Data) {
			t.Errorf("entry %d: %d bytes, %v", e.Index, len(got.Data), err)
		}
	}
}

// A log that is about to close does not wait for room, so an old file may keep its name.
func TestFailedReleaseLeavesNoGap(t *testing.T) {
	freshRequests()
	defer freshRequests()
	synctest.Test(t, func(t *testing.T) {
		m := newMem(t)
		opts := small(vfs.NewFail(m, func(op vfs.Op, name string) error {
			if op == vfs.OpRename && strings.HasSuffix(name, fileName(1)) {
				return syscall.ENOSPC
			}
			return nil
		}))
		opts.SizeLimit = 1 << 20
		l := open(t, opts)
		must(t, errors.Join(l.Group(1).StoreLogs(entries(1, 3, 1, 20000)), l.Group(2).StoreLog(entry(1, 1, 10))))
		l.Hasten()
		must(t, l.Drop(1))
		synctest.Wait()
		must(t, l.Close())
		wantEntry(t, open(t, small(m)).Group(2), entry(1, 1, 10))
	})
}
