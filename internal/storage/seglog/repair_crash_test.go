package seglog

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// TestMendCrashes crashes at every operation of a Mend of a sealed and of the
// active segment, of open logs and of closed ones. What is left afterwards is
// damaged as before, or whole, and can be mended.
func TestMendCrashes(t *testing.T) {
	seed := testseed.For(t)
	w := tinyWriter(t)
	for _, active := range []bool{false, true} {
		for _, closed := range []bool{false, true} {
			t.Run(fmt.Sprintf("active %v, closed %v", active, closed), func(t *testing.T) {
				n := int64(1)
				for ; mendCrash(t, w, seed, n, active, closed); n++ {
					if n > 300 {
						t.Fatal("it never ends")
					}
				}
				t.Logf("crashed at %d operations", n-1)
			})
		}
	}
}

// mendCrash crashes at the n-th operation; false says that there were fewer.
func mendCrash(t *testing.T, w *Writer, seed uint64, n int64, active, closed bool) (crashed bool) {
	r := rand.New(rand.NewPCG(seed, uint64(n)))
	mem := dirs(t)
	opts := Options{FS: mem, Dir: "p/log", Writer: w, SegmentBytes: 4000}
	l := mustOpen(t, opts, State{})
	st, info, name, whole := damage(t, mem, l, r, active)
	fetch := func(_ int64, p []byte, off int64) (int, error) { return copy(p, whole[off:]), nil }
	if closed {
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
	mend := func() error {
		if closed {
			return MendClosed(mem, nil, "p/log", "p/damaged", info, fetch)
		}
		mended, err := l.Mend(info.Base, "p/damaged", fetch)
		if err == nil && !mended {
			err = errors.New("not repaired")
		}
		return err
	}
	mem.ArmCrash(n)
	err := mend()
	crashed = mem.Crashed()
	if !crashed && err != nil {
		t.Fatal(err)
	}
	l.Close()
	mem.Crash(r)
	if !crashed {
		checkMended(t, mem, opts, st, info, name, whole)
		return false
	}
	// The next start finds it damaged, or whole; a sealed one is not looked at.
	if err := MendClosed(mem, nil, "p/log", "p/damaged", info, fetch); err != nil {
		t.Fatalf("after a crash at operation %d: %v", n, err)
	}
	checkMended(t, mem, opts, st, info, name, whole)
	return true
}

// damage fills and compacts a log and flips a bit of a segment on the disk.
func damage(t *testing.T, mem *vfs.Mem, l *Log, r *rand.Rand, active bool) (st State, info SegmentInfo, name string, whole []byte) {
	t.Helper()
	fill(t, l, 30, 1)
	compactNow(t, l, CompactRequest{Seq: 1, UpTo: upTo(l.State()), SegmentBytes: 4000})
	st = l.State()
	if err := l.SyncTo(st); err != nil {
		t.Fatal(err)
	}
	info = st.Segments[0]
	if active {
		info = st.Segments[len(st.Segments)-1]
	}
	name = "p/log/" + info.FileName()
	whole = readFileOf(t, mem, name)
	f, err := mem.OpenWrite(name)
	if err != nil {
		t.Fatal(err)
	}
	at := r.Int64N(info.Bytes)
	if _, err := f.WriteAt([]byte{whole[at] ^ 4}, at); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		t.Fatal(err)
	}
	return st, info, name, whole
}

// TestMendWhileItGrows: the newest segment goes on while what was damaged of it is fetched,
// and may have ended by then. What came meanwhile stays.
func TestMendWhileItGrows(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.For(t), 1))
	for _, ends := range []bool{false, true} {
		mem := dirs(t)
		opts := Options{FS: mem, Dir: "p/log", Writer: tinyWriter(t)}
		l := mustOpen(t, opts, State{})
		_, info, _, whole := damage(t, mem, l, r, true)
		var st State
		mended, err := l.Mend(info.Base, "p/damaged", func(_ int64, p []byte, off int64) (int, error) {
			if st.Next == 0 {
				fill(t, l, 5, 2)
				if ends {
					l.Roll(info.Base)
				}
				st = l.State()
				if err := l.SyncTo(st); err != nil {
					return 0, err
				}
			}
			return copy(p, whole[off:]), nil
		})
		if err != nil || !mended {
			t.Fatalf("ended meanwhile %t: mended %t, %v", ends, mended, err)
		}
		l = reopened(t, l, opts, st)
		if err := l.Pin().Prove(info.Base); err != nil {
			t.Errorf("ended meanwhile %t: %v", ends, err)
		}
	}
}

// TestMendFailedSyncs fails each fsync of a Mend once. What the next one calls whole is so
// after a power loss too, unless the log has ended by that.
func TestMendFailedSyncs(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.For(t), 1))
	w := tinyWriter(t)
	for _, active := range []bool{false, true} {
		for _, closed := range []bool{false, true} {
			t.Run(fmt.Sprintf("active %v, closed %v", active, closed), func(t *testing.T) {
				for n := 1; mendFailedSync(t, w, r, n, active, closed); n++ {
				}
			})
		}
	}
}

// mendFailedSync fails the n-th fsync; false says that there were fewer.
func mendFailedSync(t *testing.T, w *Writer, r *rand.Rand, n int, active, closed bool) (failed bool) {
	mem, syncs, ended := dirs(t), failSync{}, false
	opts := Options{FS: vfs.NewFail(mem, syncs.hook), Dir: "p/log", Writer: w, SegmentBytes: 4000, OnFatal: func(error) { ended = true }}
	l := mustOpen(t, opts, State{})
	st, info, name, whole := damage(t, mem, l, r, active)
	fetch := func(_ int64, p []byte, off int64) (int, error) { return copy(p, whole[off:]), nil }
	mend := func() error {
		if closed {
			return MendClosed(opts.FS, nil, "p/log", "p/damaged", info, fetch)
		}
		_, err := l.Mend(info.Base, "p/damaged", fetch)
		return err
	}
	if closed {
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
	syncs.in.Store(int64(n))
	err := mend()
	if failed = syncs.in.Load() <= 0; failed != errors.Is(err, syscall.EIO) {
		t.Fatalf("fsync %d has failed: %t; error %v", n, failed, err)
	}
	if failed && !ended {
		err = mend()
	}
	if err != nil && !ended {
		t.Fatal(err)
	}
	l.Close()
	mem.Crash(nil)
	opts.FS = mem
	if ended { // the next start finds it damaged
		err = MendClosed(mem, nil, "p/log", "p/damaged", info, fetch)
	}
	if err != nil {
		t.Fatal(err)
	}
	checkMended(t, mem, opts, st, info, name, whole)
	return failed
}

// failSync fails one fsync of a file or directory.
type failSync struct{ in atomic.Int64 } // that many from now on; 0: none

func (f *failSync) hook(op vfs.Op, _ string) error {
	if (op == vfs.OpSync || op == vfs.OpSyncDir) && f.in.Add(-1) == 0 {
		return syscall.EIO
	}
	return nil
}

func checkMended(t *testing.T, mem *vfs.Mem, opts Options, st State, info SegmentInfo, name string, whole []byte) {
	t.Helper()
	if got := readFileOf(t, mem, name); string(got) != string(whole) {
		t.Fatalf("%s is not what it was", name)
	}
	l := mustOpen(t, opts, st)
	if err := l.Pin().Prove(info.Base); err != nil {
		t.Fatal(err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
}
