package wal

import (
	"errors"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// held is a file system whose syncs wait while it is shut.
func held(m *vfs.Mem) (fsys vfs.FS, shut func() (open func())) {
	var gate atomic.Pointer[chan struct{}]
	fsys = vfs.NewFail(m, func(op vfs.Op, _ string) error {
		if g := gate.Load(); op == vfs.OpSync && g != nil {
			<-*g
		}
		return nil
	})
	return fsys, func() func() {
		c := make(chan struct{})
		gate.Store(&c)
		return func() {
			gate.Store(nil)
			close(c)
		}
	}
}

// settledAt opens a log whose next file is prepared.
func settledAt(t *testing.T, fsys vfs.FS, fileSize int64) *Log {
	t.Helper()
	opts := small(fsys)
	opts.FileSize = fileSize
	l := open(t, opts)
	until(t, "next file and reserve", func() bool { l.mu.Lock(); defer l.mu.Unlock(); return l.next != nil && l.reserve != nil })
	return l
}

// TestAhead: entries are there before the disk has them, and what needs them there
// waits.
func TestAhead(t *testing.T) {
	fsys, shut := held(newMem(t))
	l := settledAt(t, fsys, 64<<10)
	g := l.Group(1)
	must(t, g.StoreLogs(entries(1, 3, 1, 100)))
	open := shut()
	for i := uint64(4); i < 12; i += 2 {
		must(t, g.QueueLogs(entries(i, i+1, 1, 3000)))
	}
	wantRange(t, g, 1, 11)
	for i := uint64(4); i < 12; i++ { // beyond the budget of the tail
		wantEntry(t, g, entry(i, 1, 3000))
	}
	if got := g.Undurable(); got != 4 {
		t.Fatalf("undurable from %d, want 4", got)
	}
	must(t, g.AwaitDurable(3))
	must(t, g.DeleteRange(1, 2))
	done := make(chan error, 2)
	go func() { done <- g.AwaitDurable(5) }()
	go func() { done <- g.DeleteRange(8, 11) }()
	select {
	case err := <-done:
		t.Fatalf("did not wait for the disk: %v", err)
	case <-time.After(20 * time.Millisecond):
	}
	open()
	must(t, <-done)
	must(t, <-done)
	if got := g.Undurable(); got != 0 {
		t.Fatalf("undurable from %d", got)
	}
	wantRange(t, g, 3, 7)
	must(t, l.Close())
	wantRange(t, openAgain(t, l).Group(1), 3, 7)
}

func openAgain(t *testing.T, l *Log) *Log { t.Helper(); return open(t, l.opts) }

// TestAheadOfABrokenDisk: nobody is told that entries are durable which are not.
func TestAheadOfABrokenDisk(t *testing.T) {
	m := newMem(t)
	var broken atomic.Bool
	release := make(chan struct{})
	l := settledAt(t, vfs.NewFail(m, func(op vfs.Op, _ string) error {
		if op == vfs.OpSync && broken.Load() {
			<-release
			return syscall.EIO
		}
		return nil
	}), 32<<10)
	g := l.Group(1)
	must(t, g.StoreLogs(entries(1, 3, 1, 100)))
	broken.Store(true)
	must(t, g.QueueLogs(entries(4, 6, 1, 100)))
	done := make(chan error, 1)
	go func() { done <- g.AwaitDurable(6) }()
	close(release)
	if err := <-done; !errors.Is(err, syscall.EIO) {
		t.Fatalf("got %v", err)
	}
	if err := g.AwaitDurable(4); !errors.Is(err, syscall.EIO) {
		t.Fatalf("later: %v", err)
	}
	must(t, g.AwaitDurable(3))
	wantEntry(t, g, entry(6, 1, 100))
}

// promise has an entry taken in, whether there is room for it or not.
func promise(g *Group, log *raft.Log) {
	r := g.appendOf(opAhead, []*raft.Log{log})
	g.log.mu.Lock()
	defer g.log.mu.Unlock()
	g.promiseLocked(r)
}

// TestAheadOfAFullDisk: no entry is promised without room for it. When something else
// took the room, it is written once there is space again, in its order.
func TestAheadOfAFullDisk(t *testing.T) {
	m := newMem(t)
	l := settledAt(t, m, 32<<10)
	g := l.Group(1)
	m.SetCapacity(l.Stats().SizeBytes)
	last := uint64(0)
	var err error
	for err == nil {
		if err = g.QueueLogs(entries(last+1, last+1, 1, 2000)); err == nil {
			last++
		}
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("got %v", err)
	}
	must(t, g.AwaitDurable(last))
	wantRange(t, g, 1, last)

	// More than the reserve takes.
	for i := last + 1; i <= last+30; i++ {
		promise(g, entry(i, 1, 1500))
	}
	last += 30
	until(t, "something durable", func() bool { return g.Undurable() != last-29 })
	if err := g.StoreLogs(entries(last+1, last+1, 1, 10)); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("an entry has overtaken others: %v", err)
	}
	m.SetCapacity(0)
	must(t, g.AwaitDurable(last))
	must(t, g.StoreLogs(entries(last+1, last+1, 1, 10)))
	must(t, l.Close())
	l = openAgain(t, l)
	wantRange(t, l.Group(1), 1, last+1)
	wantEntry(t, l.Group(1), entry(last, 1, 1500))
}

// TestHastenAheadOfAFullDisk: who stops a node waits for no entry that finds no room.
func TestHastenAheadOfAFullDisk(t *testing.T) {
	_, l := fullDisk(t)
	g := l.Group(1)
	for i := uint64(1); i <= 100; i++ {
		promise(g, entry(i, 1, 1500))
	}
	done := make(chan error, 1)
	go func() { done <- g.AwaitDurable(100) }()
	l.Hasten()
	until(t, "an end of the wait", func() bool { return len(done) > 0 })
	if err := <-done; !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("got %v", err)
	}
}

func TestEntriesGoAheadOnlyWithCertainRoom(t *testing.T) {
	l := &Log{opts: Options{FileSize: 64 << 10}, files: []*logFile{{size: 64 << 10, end: 24 << 10}}, takenBytes: 1 << 10, queuedBytes: 2 << 10}
	f := func(most int64) {
		t.Helper()
		equal(t, []bool{l.certainLocked(most), l.certainLocked(most + 1)}, "[true false]")
	}
	f(4 << 10)
	l.next = &logFile{size: 64 << 10}
	f(52 << 10)
	l.reserveReleased = true
	f(36 << 10)
}
