package vfs

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

func createUncached(t *testing.T, size int64) (f File, name string) {
	t.Helper()
	name = filepath.Join(t.TempDir(), "file")
	f, err := OS.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	f.Uncached(func(err error) { t.Logf("the page cache is tested: %v", err) })
	if err := f.Preallocate(size); err != nil {
		t.Fatal(err)
	}
	return f, name
}

// randomBytes are in some buffers, of which some are empty.
func randomBytes(r *rand.Rand, n int64) (bufs [][]byte) {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(1 + r.IntN(255))
	}
	for range r.IntN(5) {
		k := r.IntN(len(b) + 1)
		bufs, b = append(bufs, b[:k]), b[k:]
	}
	return append(bufs, b)
}

// TestUncachedIsAFile mixes writes as the write-ahead log makes them with all others, and
// with reads, which fill the page cache.
func TestUncachedIsAFile(t *testing.T) {
	const size = 3 * directBytes
	f, name := createUncached(t, size)
	r := rand.New(rand.NewPCG(testseed.For(t), 2))
	want, got := make([]byte, size), make([]byte, size)
	var end int64
	for step := range 400 {
		off, n := end, 1+r.Int64N(3*PageSize)
		switch r.IntN(20) {
		case 0:
			n += directBytes
		case 1:
			off = r.Int64N(size)
		}
		if off+n+PageSize > size {
			off = 0
		}
		bufs := randomBytes(r, n)
		end = off + n
		var err error
		switch r.IntN(10) {
		case 0: // changes the page that the next write begins in
			_, err = f.WriteAt(bytes.Join(bufs, nil), off)
		case 1:
			_, err = f.WriteVAt(bufs, off)
		case 2:
			clear(want[off/2:])
			bufs, end = nil, off
			err = errors.Join(f.Truncate(off/2), f.Preallocate(size))
		default:
			bufs = append(bufs, make([]byte, -end&(PageSize-1)))
			var wrote int64
			if wrote, err = f.WriteVAt(bufs, off); wrote != length(bufs) {
				t.Fatalf("step %d: wrote %d of %d bytes: %v", step, wrote, length(bufs), err)
			}
		}
		if err != nil {
			t.Fatalf("step %d: %v", step, err)
		}
		copy(want[off:], bytes.Join(bufs, nil))
		from, to := max(0, off-PageSize), min(size, end+PageSize)
		if _, err := f.ReadAt(got[from:to], from); err != nil || !bytes.Equal(got[from:to], want[from:to]) {
			t.Fatalf("step %d: bytes %d to %d are not what was written: %v", step, from, to, err)
		}
	}
	if err := errors.Join(f.Sync(), f.Close()); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(name); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the file is not what was written: %v", err)
	}
	if _, err := f.WriteVAt([][]byte{make([]byte, PageSize)}, 0); err == nil {
		t.Error("a closed file takes writes")
	}
}

// TestUncachedBesideAReader: the kernel reads ahead into what is being written, for a
// follower that is sent from the file. Nothing stale may stay of that.
func TestUncachedBesideAReader(t *testing.T) {
	const size, record = 1 << 20, 1500
	f, _ := createUncached(t, size)
	written := make(chan int64, size/record)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer close(written)
	recordAt := func(off int64) []byte { return bytes.Repeat([]byte{byte(1 + off/record%255)}, record) }
	wg.Go(func() {
		got := make([]byte, record)
		for off := range written {
			if _, err := f.ReadAt(got, off); err != nil || !bytes.Equal(got, recordAt(off)) {
				t.Errorf("the record at %d is not what was written: %v", off, err)
				return
			}
		}
	})
	for off := int64(0); off+record <= size; off += record {
		if _, err := f.WriteVAt([][]byte{recordAt(off), make([]byte, -(off+record)&(PageSize-1))}, off); err != nil {
			t.Fatal(err)
		}
		written <- off
	}
	if err := f.Sync(); err != nil {
		t.Error(err)
	}
}

// TestUncachedIsRefused: a file system that takes O_DIRECT, and then no such write.
func TestUncachedIsRefused(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	f, err := OS.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	refusing, err := NewFail(OS, func(op Op, _ string) error {
		if op == OpWrite {
			return syscall.EINVAL
		}
		return nil
	}).OpenWrite(name)
	if err != nil {
		t.Fatal(err)
	}
	var told []error
	f.(*osFile).uncached = &uncached{file: refusing, refused: func(err error) { told = append(told, err) }, lastAt: -1}
	want := bytes.Join(randomBytes(rand.New(rand.NewPCG(1, 2)), 2*PageSize), nil)
	for off := int64(0); off < 2*PageSize; off += PageSize {
		if _, err := f.WriteVAt([][]byte{want[off : off+PageSize]}, off); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(name); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the file is not what was written: %v", err)
	}
	if len(told) != 1 || !RefusesDirect(told[0]) {
		t.Errorf("told: %v", told)
	}
}
