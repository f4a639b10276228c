package seglog

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// TestWriteFailure: the first error ends the log, is told once, and blocks
// nobody, other logs of the same writer least of all. Want of space ends it only
// if a sync finds it.
func TestWriteFailure(t *testing.T) {
	for _, c := range []struct {
		op   vfs.Op
		boom error
	}{
		{vfs.OpWrite, syscall.EIO}, {vfs.OpSync, syscall.EIO}, {vfs.OpSyncDir, syscall.EIO}, {vfs.OpCreate, syscall.EIO},
		{vfs.OpSync, syscall.ENOSPC}, {vfs.OpSyncDir, syscall.ENOSPC},
	} {
		t.Run(fmt.Sprintf("%s: %v", c.op, c.boom), func(t *testing.T) {
			// Nobody but SyncTo is to write, however slow the machine.
			w := testWriter(t, WriterOptions{TailBytes: 64 << 10, ChunkBytes: 64 << 10, IdleAfter: time.Hour})
			var armed atomic.Bool
			mem := vfs.NewMem()
			fsys := vfs.NewFail(mem, func(o vfs.Op, _ string) error {
				if o == c.op && armed.Load() {
					return c.boom
				}
				return nil
			})
			var told atomic.Int32
			l := mustOpen(t, Options{FS: fsys, Dir: "d", Writer: w, OnFatal: func(err error) {
				if !errors.Is(err, c.boom) {
					t.Error(err)
				}
				told.Add(1)
			}}, State{})
			other := mustOpen(t, Options{FS: mem, Dir: "e", Writer: w}, State{})
			armed.Store(true)
			m := fill(t, l, 3, 1)
			if err := l.SyncTo(l.State()); !errors.Is(err, c.boom) {
				t.Fatalf("sync: %v", err)
			}
			b := encode(t, 0, []rec{{Value: make([]byte, 1000)}})
			if err := l.Append(b, m.next, 3); !errors.Is(err, c.boom) {
				t.Fatalf("append: %v", err)
			}
			armed.Store(false)
			if err := l.SyncTo(l.State()); !errors.Is(err, c.boom) {
				t.Fatalf("sync was tried again: %v", err)
			}
			for i := range int64(200) {
				if err := other.Append(b, i, 0); err != nil {
					t.Fatal(err)
				}
			}
			if n := told.Load(); n != 1 {
				t.Fatalf("told %d times", n)
			}
		})
	}
}

// TestStuckDisk: appends wait while the disk hangs, reads go on, and all goes
// on when the disk does.
func TestStuckDisk(t *testing.T) {
	w := tinyWriter(t)
	gate := make(chan struct{})
	fsys := vfs.NewFail(vfs.NewMem(), func(o vfs.Op, _ string) error {
		if o == vfs.OpWrite {
			<-gate
		}
		return nil
	})
	l := mustOpen(t, Options{FS: fsys, Dir: "d", Writer: w}, State{})
	b := encode(t, 0, []rec{{Value: make([]byte, 1000)}})
	done := make(chan error, 1)
	const n = 300
	go func() {
		for i := range int64(n) {
			if err := l.Append(b, i, 0); err != nil {
				done <- err
				return
			}
		}
		done <- nil
	}()
	eventually(t, "append waits", func() bool { return w.Stats().Waiting == 1 })
	d, err := l.Read(0, 100, true, math.MaxInt64)
	if err != nil || d.Len() == 0 {
		t.Fatal(err)
	}
	d.Release()
	close(gate)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if _, next := l.Offsets(); next != n {
		t.Fatal(next)
	}
}

func TestCloseWakesAppend(t *testing.T) {
	w := tinyWriter(t)
	gate := make(chan struct{})
	fsys := vfs.NewFail(vfs.NewMem(), func(o vfs.Op, _ string) error {
		if o == vfs.OpWrite {
			<-gate
		}
		return nil
	})
	l := mustOpen(t, Options{FS: fsys, Dir: "d", Writer: w}, State{})
	b := encode(t, 0, []rec{{Value: make([]byte, 3000)}})
	done := make(chan error, 1)
	go func() {
		for i := int64(0); ; i++ {
			if err := l.Append(b, i, 0); err != nil {
				done <- err
				return
			}
		}
	}()
	eventually(t, "append waits", func() bool { return w.Stats().Waiting == 1 })
	l.Interrupt()
	if err := <-done; !errors.Is(err, ErrClosed) {
		t.Fatal(err)
	}
	closed := make(chan struct{})
	go func() { l.Close(); close(closed) }()
	close(gate)
	<-closed
	if n := w.Stats().TailBytes; n != 0 {
		t.Fatalf("%d bytes of tails after Close", n)
	}
}

// TestManyTrickles has more logs than chunks: each waits for what the others hold.
func TestManyTrickles(t *testing.T) {
	w := tinyWriter(t)
	mem := vfs.NewMem()
	var wg sync.WaitGroup
	for i := range 100 {
		l := mustOpen(t, Options{FS: mem, Dir: fmt.Sprintf("d%d", i), Writer: w, SegmentBytes: 4000}, State{})
		wg.Go(func() {
			m := fill(t, l, 20, uint64(i))
			st := l.State()
			if err := l.SyncTo(st); err != nil {
				t.Error(err)
			}
			checkRead(t, l, m, m.next/2, 3000, true, math.MaxInt64)
		})
	}
	wg.Wait()
}

// TestBatchLargerThanBudget makes progress in parts.
func TestBatchLargerThanBudget(t *testing.T) {
	w := tinyWriter(t)
	l := mustOpen(t, Options{FS: vfs.NewMem(), Dir: "d", Writer: w}, State{})
	b := encode(t, 0, []rec{{Value: bytes.Repeat([]byte("abcd"), 100_000)}})
	for i := range int64(3) {
		if err := l.Append(b, i, 0); err != nil {
			t.Fatal(err)
		}
		d, err := l.Read(i, 10, true, math.MaxInt64)
		if err != nil {
			t.Fatal(err)
		}
		b.SetBaseOffset(i)
		if !bytes.Equal(flat(d), b) {
			t.Fatal("other bytes")
		}
	}
}

// TestHeldDataSurvives: neither eviction nor Close touches what a reader holds.
func TestHeldDataSurvives(t *testing.T) {
	w := tinyWriter(t)
	l := mustOpen(t, Options{FS: vfs.NewMem(), Dir: "d", Writer: w, SegmentBytes: 50_000}, State{})
	m := fill(t, l, 5, 1)
	d, err := l.Read(0, 1<<20, true, math.MaxInt64)
	if err != nil {
		t.Fatal(err)
	}
	want, _ := m.read(0, math.MaxInt64)
	fill(t, l, 500, 2)
	l.Close()
	l = mustOpen(t, Options{FS: vfs.NewMem(), Dir: "d", Writer: w}, State{})
	fill(t, l, 500, 3)
	if !bytes.Equal(flat(d), want) {
		t.Fatal("held bytes changed")
	}
	d.Release()
}

// TestMemoryOfAnAppendStays: a log that seems idle while it copies a large batch keeps the
// memory that it copies to. Other logs would write there, too.
func TestMemoryOfAnAppendStays(t *testing.T) {
	l := mustOpen(t, Options{FS: vfs.NewMem(), Dir: "d", Writer: testWriter(t, WriterOptions{IdleAfter: time.Hour})}, State{})
	fill(t, l, 1, 1)
	for _, appending := range []bool{true, false} {
		l.mu.Lock()
		l.appending = appending
		l.mu.Unlock()
		if _, err := l.flush(true, true); err != nil {
			t.Fatal(err)
		}
		if stays := l.cur != nil; stays != appending {
			t.Errorf("appending %t: the memory stays %t", appending, stays)
		}
	}
}

func TestIdleTailIsWrittenAndGivenUp(t *testing.T) {
	w := tinyWriter(t)
	mem := vfs.NewMem()
	l := mustOpen(t, Options{FS: mem, Dir: "d", Writer: w}, State{})
	for round := range uint64(3) {
		fill(t, l, 2, round)
		bytes := l.Size()
		eventually(t, "tail written", func() bool {
			info, err := mem.Stat("d/" + logName(0))
			l.mu.Lock()
			defer l.mu.Unlock()
			return err == nil && info.Size() == bytes && l.cur == nil
		})
	}
}

// TestChunksByShare: however many logs are written to in turn, each keeps a chunk, and none
// has its tail written because memory is short; one that is fast among them gets large ones.
func TestChunksByShare(t *testing.T) {
	const large, budget = 256 << 10, 8 << 20
	for _, n := range []int{4, 64, 1000} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			w := testWriter(t, WriterOptions{TailBytes: budget, ChunkBytes: large, IdleAfter: time.Hour})
			mem := vfs.NewMem()
			logs := make([]*Log, n)
			for i := range logs {
				logs[i] = mustOpen(t, Options{FS: mem, Dir: fmt.Sprint(i), Writer: w}, State{})
			}
			b := encode(t, 0, []rec{{Value: make([]byte, 1000)}})
			appendTo := func(l *Log) (chunk int64) {
				_, next := l.Offsets()
				if err := l.Append(b, next, 0); err != nil {
					t.Fatal(err)
				}
				l.mu.Lock()
				defer l.mu.Unlock()
				if l.cur == nil {
					return 0 // given up for want of memory
				}
				return l.cur.size
			}
			var fast int64
			for range 2 * budget / 1000 / n {
				var all int64
				for _, l := range logs {
					all += appendTo(l)
					fast = max(fast, appendTo(logs[0]))
				}
				if all > budget*3/4 {
					t.Fatalf("the chunks that are being filled have %d of %d bytes", all, budget)
				}
			}
			if fast != large {
				t.Errorf("the fast log's largest chunk has %d bytes", fast)
			}
		})
	}
}

// TestNewLogsFillTheirChunksOneAfterAnother: a full chunk makes the writer create the log's
// files, which stalls the node if a thousand logs get there at once.
func TestNewLogsFillTheirChunksOneAfterAnother(t *testing.T) {
	const n, rounds = 256, 20
	w, mem := testWriter(t, WriterOptions{TailBytes: 64 << 20, ChunkBytes: 1 << 20, IdleAfter: time.Hour}), vfs.NewMem()
	logs := make([]*Log, n)
	for i := range logs {
		logs[i] = mustOpen(t, Options{FS: mem, Dir: fmt.Sprint(i), Writer: w}, State{})
	}
	b := encode(t, 0, []rec{{Value: make([]byte, 1000)}})
	before := 0
	for round := range int64(rounds) {
		filled := 0
		for _, l := range logs {
			if err := l.Append(b, round, 0); err != nil {
				t.Fatal(err)
			}
			l.mu.Lock()
			if l.filled != nil {
				filled++
			}
			l.mu.Unlock()
		}
		if filled-before > n/8 {
			t.Fatalf("%d of %d logs filled their first chunk in round %d", filled-before, n, round)
		}
		before = filled
	}
	if before != n {
		t.Errorf("%d of %d logs have filled a chunk", before, n)
	}
}
