package seglog

import (
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// TestFilesAreClosedBetweenWrites: while too many are open a log has none between its
// writes, and what was in them is durable once SyncTo says so, on a volume that is synced as
// a whole, on another one and without any.
func TestFilesAreClosedBetweenWrites(t *testing.T) {
	for seed := range testseed.Each(t, 20) {
		kind := []string{"one by one", "as a whole", "another volume"}[seed%3]
		m := vfs.NewMem()
		if err := errors.Join(m.MkdirAll("/data/p"), m.SyncDir("/"), m.SyncDir("/data")); err != nil {
			t.Fatal(err)
		}
		opts := WriterOptions{Buffered: true, IdleAfter: 10 * time.Millisecond}
		switch kind {
		case "as a whole":
			opts.FS, opts.Dir = m, "/data"
		case "another volume":
			opts.FS, opts.Dir = onVolume{m, otherVolume{}}, "/data"
		}
		w := NewWriter(opts)
		w.writeFiles = 0 // any file is one too many
		l, err := Open(Options{FS: m, Dir: "/data/p", Writer: w}, State{})
		if err != nil {
			t.Fatal(err)
		}
		r := rand.New(rand.NewPCG(seed, 1))
		var st State
		for range 3 {
			if err := appendSome(t, l, r); err != nil {
				t.Fatal(err)
			}
			st = l.State()
			eventually(t, "its file written and closed", func() bool {
				l.mu.Lock()
				defer l.mu.Unlock()
				return l.segs[0].written == st.Segments[0].Bytes && w.writing.Load() == 0
			})
		}
		if err := l.SyncTo(st); err != nil {
			t.Fatal(err)
		}
		m.Crash(r)
		closeAll(w, []*Log{l})

		w = NewWriter(WriterOptions{})
		l, err = Open(Options{FS: m, Dir: "/data/p", Writer: w}, st)
		if err != nil {
			t.Fatalf("%s: %v", kind, err)
		}
		if got := l.State().Next; got != st.Next {
			t.Errorf("%s: ends at %d, SyncTo had it up to %d", kind, got, st.Next)
		}
		closeAll(w, []*Log{l})
	}
}

// TestFullDiskBetweenWrites: a file that was made and got no byte, since the disk was
// full, is written to later, though too many files are open.
func TestFullDiskBetweenWrites(t *testing.T) {
	w := testWriter(t, WriterOptions{IdleAfter: time.Hour}) // nobody but SyncTo writes
	w.writeFiles = 0
	var full atomic.Bool
	full.Store(true)
	fsys := vfs.NewFail(vfs.NewMem(), func(op vfs.Op, _ string) error {
		if op == vfs.OpWrite && full.Load() {
			return syscall.ENOSPC
		}
		return nil
	})
	l := mustOpen(t, Options{FS: fsys, Dir: "d", Writer: w}, State{})
	fill(t, l, 3, 1)
	if err := l.SyncTo(l.State()); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("on a full disk: %v", err)
	}
	if err := l.rest(); err != nil {
		t.Fatal(err)
	}
	full.Store(false)
	if err := l.SyncTo(l.State()); err != nil {
		t.Fatalf("with space again: %v", err)
	}
}
