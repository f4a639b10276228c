package wal

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// TestSizeLimit: idle, trickling and busy groups share a log that stays near its
// limit, and all of them keep what they have, after a restart too.
func TestSizeLimit(t *testing.T) {
	m := newMem(t)
	opts := small(m)
	l := open(t, opts)
	const idle = 20
	for id := uint64(1); id <= idle; id++ {
		g := l.Group(id)
		must(t, g.SetUint64([]byte("CurrentTerm"), id))
		must(t, g.SetUint64([]byte("LastVoteTerm"), id))
		must(t, g.Set([]byte("LastVoteCand"), fmt.Append(nil, id)))
		must(t, g.StoreLogs(entries(1, id%4, 1, 50)))
	}
	busy, trickle := l.Group(100), l.Group(101)
	for i := uint64(1); i <= 1000; i++ {
		must(t, busy.StoreLog(entry(i, 1, 2000)))
		if i%20 == 0 {
			must(t, busy.DeleteRange(0, i-5))
		}
		if i%50 == 0 {
			must(t, trickle.StoreLog(entry(i/50, 1, 100)))
		}
		if s := l.Stats(); s.SizeBytes > opts.SizeLimit+2*opts.FileSize {
			t.Fatalf("after %d entries: %+v", i, s)
		}
	}
	check := func() {
		t.Helper()
		for id := uint64(1); id <= idle; id++ {
			g := l.Group(id)
			wantRange(t, g, min(1, id%4), id%4)
			for i := uint64(1); i <= id%4; i++ {
				wantEntry(t, g, entry(i, 1, 50))
			}
			wantValue(t, g, "LastVoteCand", fmt.Sprint(id))
			if v, err := g.GetUint64([]byte("CurrentTerm")); err != nil || v != id {
				t.Fatalf("got %d, %v", v, err)
			}
		}
		wantRange(t, l.Group(100), 996, 1000)
		wantRange(t, l.Group(101), 1, 20)
		for i := uint64(1); i <= 20; i++ {
			wantEntry(t, l.Group(101), entry(i, 1, 100))
		}
	}
	check()
	if s := l.Stats(); s.CopiedBytes == 0 || s.OldestFile < 20 {
		t.Fatalf("%+v", s)
	}
	must(t, l.Close())
	l = open(t, opts)
	check()
}

// TestUnreadableVote: votes and values lie on sectors that can't be read. They are in
// memory too, so the log goes on to release its files, and they are there at the next start.
func TestUnreadableVote(t *testing.T) {
	m := newMem(t)
	var bad atomic.Bool
	l := open(t, small(vfs.NewFail(m, func(op vfs.Op, _ string) error {
		if op == vfs.OpRead && bad.Load() {
			return syscall.EIO
		}
		return nil
	})))
	g, busy := l.Group(1), l.Group(2)
	must(t, g.SetUint64([]byte("CurrentTerm"), 7))
	must(t, g.SetUint64([]byte("LastVoteTerm"), 7))
	must(t, g.Set([]byte("LastVoteCand"), []byte("3")))
	bad.Store(true)
	for i := uint64(1); i <= 500; i++ {
		must(t, busy.StoreLog(entry(i, 1, 2000)))
		must(t, busy.DeleteRange(0, i))
	}
	until(t, "the log is released", func() bool { return l.Stats().OldestFile > 10 })
	must(t, l.Close())
	l = open(t, small(m))
	wantValue(t, l.Group(1), "LastVoteCand", "3")
	for _, key := range []string{"LastVoteTerm", "CurrentTerm"} {
		if v, err := l.Group(1).GetUint64([]byte(key)); err != nil || v != 7 {
			t.Errorf("%s is %d, %v", key, v, err)
		}
	}
}

// TestSmallerFiles: after a restart with smaller files an idle group has an entry that fits
// none of them. The log stays near its limit, and keeps the entry.
func TestSmallerFiles(t *testing.T) {
	m := newMem(t)
	opts := small(m)
	l := open(t, opts)
	large := entry(1, 1, 20_000)
	must(t, l.Group(1).StoreLog(large))
	must(t, l.Close())
	opts.FileSize = 16 << 10
	l = open(t, opts)
	if l.opts.SizeLimit < 8*l.opts.FileSize {
		t.Errorf("files of %d bytes, and a limit of %d: appends are slowed down for ever", l.opts.FileSize, l.opts.SizeLimit)
	}
	busy := l.Group(2)
	for i := uint64(1); i <= 500; i++ {
		must(t, busy.StoreLog(entry(i, 1, 2000)))
		must(t, busy.DeleteRange(0, i))
		if s := l.Stats(); s.SizeBytes > opts.SizeLimit+2*opts.FileSize {
			t.Fatalf("after %d entries: %+v", i, s)
		}
	}
	must(t, l.Close())
	wantEntry(t, open(t, opts).Group(1), large)
}

// TestHeavyGroupIsNamed: a group too large to copy makes the log grow, and Stats
// says which; a snapshot of it frees the files.
func TestHeavyGroupIsNamed(t *testing.T) {
	l := open(t, small(newMem(t)))
	heavy := l.Group(5)
	for i := uint64(1); i <= 300; i++ {
		must(t, heavy.StoreLog(entry(i, 1, 2000)))
	}
	s := l.Stats()
	if s.PinnedBy != 5 || s.OldestFile != 1 || s.SizeBytes <= 192<<10 {
		t.Fatalf("%+v", s)
	}
	must(t, heavy.DeleteRange(1, 300))
	must(t, heavy.SetUint64([]byte("CurrentTerm"), 1)) // takes the removal along
	until(t, "files are released", func() bool { return l.Stats().Files <= 2 })
	if s := l.Stats(); s.SizeBytes > 192<<10 || s.PinnedBy != 0 {
		t.Fatalf("%+v", s)
	}
}

// TestCopiesOnAFullDisk: they do not use up what is kept for votes to free nothing.
func TestCopiesOnAFullDisk(t *testing.T) {
	for entries, copied := range map[uint64]bool{3: true, 12: false} {
		l := &Log{opts: Options{FileSize: 64 << 20, SizeLimit: 1 << 30}, groups: make(map[uint64]*Group), noSpace: syscall.ENOSPC}
		for seq := range uint64(16) {
			l.files = append(l.files, &logFile{life: life{seq: seq}, size: 64 << 20, end: 64 << 20})
		}
		for i := range entries {
			p := place{off: uint32(i) << 20, size: 1 << 20}
			l.groupLocked(1).appendLocked(i+1, 1, p)
			l.pinLocked(p)
		}
		if r := l.gather(l.opts.maxRequest(), 1<<30); (r != nil) != copied {
			t.Errorf("%d MiB: copied is %t", entries, r != nil)
		}
	}
}

// TestRemovalPinsUntilDurable: a removal that is only queued frees no file. If it
// did, a crash could leave the end of a removed range without its beginning.
func TestRemovalPinsUntilDurable(t *testing.T) {
	l := open(t, small(newMem(t)))
	g := l.Group(1)
	must(t, g.StoreLogs(entries(1, 1, 1, 10)))
	must(t, g.StoreLogs(entries(2, 20, 1, 1000)))
	must(t, g.StoreLogs(entries(21, 40, 1, 1000)))
	live := func() (n int) {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, f := range l.files {
			n += f.live
		}
		return n
	}
	must(t, g.DeleteRange(2, 40))
	must(t, g.DeleteRange(1, 1))
	wantRange(t, g, 0, 0)
	if n := live(); n != 40 {
		t.Fatalf("%d live frames, want 40", n)
	}
	must(t, g.Set([]byte("a"), nil))
	if n := live(); n != 1 {
		t.Fatalf("%d live frames, want 1", n)
	}
	until(t, "files are released", func() bool { return l.Stats().Files == 1 })
}

// TestReadersKeepFiles: old entries are read while their files are released and
// recycled; what is read is right or gone.
func TestReadersKeepFiles(t *testing.T) {
	opts := small(newMem(t))
	opts.TailBytes = -1
	l := open(t, opts)
	g := l.Group(1)
	var wg sync.WaitGroup
	done := make(chan struct{})
	for range 3 {
		wg.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				first, _ := g.FirstIndex()
				var log raft.Log
				if err := g.GetLog(first, &log); err == nil {
					if !sameEntry(&log, entry(first, 1, 900)) {
						t.Errorf("entry %d has other bytes", first)
					}
				} else if err != raft.ErrLogNotFound {
					t.Error(err)
				}
			}
		})
	}
	for i := uint64(1); i <= 1500; i++ {
		must(t, g.StoreLog(entry(i, 1, 900)))
		if i > 10 {
			must(t, g.DeleteRange(0, i-10))
		}
	}
	close(done)
	wg.Wait()
	if s := l.Stats(); s.OldestFile < 10 {
		t.Fatalf("%+v", s)
	}
}

func TestWhatIsCopiedForward(t *testing.T) {
	// f gives each file one entry of a size, or none for 0.
	f := func(want bool, credit int64, change func(*Log), sizes ...uint32) {
		t.Helper()
		l := &Log{opts: Options{FileSize: 32 << 10, SizeLimit: 512 << 10}, groups: make(map[uint64]*Group)}
		for i, size := range sizes {
			p := place{seq: uint64(i + 1), size: size}
			if l.files = append(l.files, &logFile{life: life{seq: p.seq}, size: 32 << 10, end: 30 << 10}); size > 0 {
				l.Group(p.seq).appendLocked(1, 1, p)
				l.pinLocked(p)
			}
		}
		change(l)
		equal(t, l.gather(1, credit) != nil, want)
	}
	plain := func(*Log) {}
	tight := func(l *Log) { l.tight = true }
	full := func(l *Log) { l.noSpace = syscall.ENOSPC }
	files := func(n int, size uint32) []uint32 { return slices.Repeat([]uint32{size}, n) }
	f(true, 1, plain, 1533, 0, 0, 1) // a sixteenth of a file keeps empty ones
	f(true, 1, plain, 0, 1, 0, 0, 1)
	f(false, 1, plain, 1534, 0, 0, 1)
	f(false, 1, plain, 1, 0, 1)
	f(true, 1, plain, 1, 1533, 0, 1) // or sparse ones
	f(false, 1, plain, 1, 1534, 0, 1)
	f(false, 1, func(l *Log) { l.files[0].live = sparseFrames + 1 }, 1, 1, 0, 1)
	f(true, 1, tight, 6134, 1) // a quarter
	f(false, 1, tight, 6135, 1)
	f(false, 1, tight, 0, 1)
	f(false, 1, plain, files(10, 2000)...)
	f(true, 1, plain, files(11, 2000)...)
	f(false, 0, plain, files(11, 2000)...)
	f(true, 1, plain, files(16, 10<<10)...)
	f(false, 1, plain, files(16, 10<<10+1)...)
	f(false, 1, func(l *Log) { l.written = 80 << 10 }, files(16, 20<<10)...)
	f(true, 1, func(l *Log) { l.written = 80<<10 + 1 }, files(16, 20<<10)...) // groups at rest
	f(true, 1, full, files(11, 8<<10)...)
	f(false, 1, full, files(11, 8<<10+1)...)
	f(true, 1, func(l *Log) { full(l); l.next = new(logFile) }, files(11, 8<<10+1)...)
}

func TestCopyKeepsToItsFileAndLimit(t *testing.T) {
	old, newer := value{place: place{seq: 1, size: 10}}, value{place: place{seq: 2, size: 10}}
	g := &Group{vote: old, stable: map[string]value{"a": newer, "b": old}, scattered: true, slots: []slot{{seq: 2, size: 10}, {seq: 1, size: 10}, {seq: 1, size: 10}}}
	for limit, want := range map[int64]int{1: 1, 19: 1, 20: 2, 39: 3, 40: 4, 99: 4} {
		r := new(request)
		equal(t, r.gatherGroup(g, 1, &limit), want == 4)
		equal(t, len(r.copies), want)
	}
	r, limit := new(request), int64(20)
	equal(t, r.gatherGroup(g, 2, &limit), true)
	equal(t, r.gatherGroup(&Group{vote: old}, 1, &limit), false)
}

func TestEntriesChangeWhileTheyAreCopied(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		for _, c := range []struct{ from, to, first, last uint64 }{{1, 1, 2, 3}, {1, 3, 0, 0}, {3, 3, 1, 2}, {2, 3, 1, 2}} {
			fsys, shut := held(newMem(t))
			l := roomy(t, fsys, nil)
			g := l.Group(1)
			must(t, errors.Join(g.StoreLogs(entries(1, 3, 1, 1000)), l.Group(2).StoreLog(entry(1, 1, 22000))))
			synctest.Wait()
			resume := shut()
			l.SetTight(true)
			synctest.Wait()
			if must(t, g.DeleteRange(c.from, c.to)); c.from == 2 {
				promise(g, entry(2, 2, 10))
			}
			resume()
			must(t, g.SetUint64([]byte("k"), 1))
			audit(t, l)
			equal(t, l.Stats().OldestFile, 2)
			must(t, l.Close())
			l = roomy(t, fsys, nil)
			audit(t, l)
			wantRange(t, l.Group(1), c.first, c.last)
		}
	})
}

// A frame with a valid checksum in the wrong place is neither returned nor copied.
func TestForeignFrame(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		for field, off := range map[string]int{"kind": 4, "group": 24, "index": 32, "term": 40} {
			opts, unreadable := small(newMem(t)), make(chan uint64, 10)
			opts.TailBytes, opts.OnUnreadable = -1, func(_, index uint64, _ error) { unreadable <- index }
			l := open(t, opts)
			must(t, errors.Join(l.Group(1).StoreLog(entry(7, 1, 1000)), l.Group(2).StoreLog(entry(1, 1, 24000))))
			synctest.Wait()
			f, head := l.files[0], make([]byte, frameHead)
			must(t, errOf(f.file.ReadAt(head, dataOffset+batchHead)))
			head[off]++
			le.PutUint32(head, new(summer).sum(f.life, dataOffset+batchHead, head[4:]))
			must(t, errOf(f.file.WriteAt(head, dataOffset+batchHead)))
			l.SetTight(true)
			audit(t, l)
			equal(t, errors.As(l.Group(1).GetLog(7, new(raft.Log)), new(*DamageError)), true)
			if field != "term" {
				equal(t, []uint64{<-unreadable, l.Stats().OldestFile}, []uint64{7, 1})
			}
		}
	})
}
