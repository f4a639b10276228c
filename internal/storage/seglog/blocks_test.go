package seglog

import (
	"bytes"
	"math"
	"os"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// storedLog returns a log whose batches, of one record each, are only in its file, and their size.
func storedLog(t *testing.T, fsys vfs.FS, batches, valueBytes int) (*Log, int) {
	t.Helper()
	opts := Options{FS: fsys, Dir: t.TempDir() + "/p", Writer: testWriter(t, WriterOptions{})}
	l, size := mustOpen(t, opts, State{}), 0
	for i := range batches {
		batch := encode(t, 0, []rec{{Timestamp: 1, Value: bytes.Repeat([]byte{byte(i)}, valueBytes)}})
		if err := l.Append(batch, int64(i), 1); err != nil {
			t.Fatal(err)
		}
		size = len(batch)
	}
	st := l.State()
	if err := l.SyncTo(st); err != nil {
		t.Fatal(err)
	}
	l.Close()
	return mustOpen(t, opts, st), size
}

// meteredFS counts the bytes that are read.
type meteredFS struct {
	vfs.FS
	read int
}

type meteredFile struct {
	vfs.File
	fs *meteredFS
}

func (m *meteredFS) Open(name string) (vfs.File, error) {
	f, err := m.FS.Open(name)
	return meteredFile{f, m}, err
}

func (f meteredFile) ReadAt(p []byte, off int64) (int, error) {
	f.fs.read += len(p)
	return f.File.ReadAt(p, off)
}

func TestReadCopiesLittleMoreThanItReturns(t *testing.T) {
	for _, valueBytes := range []int{500, 16_000, 600_000} {
		fsys, batches := &meteredFS{FS: vfs.OS}, 3_000_000/valueBytes
		l, size := storedLog(t, fsys, batches, valueBytes)
		file := readFileOf(t, vfs.OS, l.segs[0].name)
		for _, offset := range []int{0, 1, batches / 2, batches - 1} {
			for _, maxBytes := range []int{0, 100_000, 1 << 20} {
				for _, limit := range []int{offset + 1, batches} {
					fsys.read = 0
					d, err := l.Read(int64(offset), maxBytes, true, int64(limit))
					want := file[offset*size : min(offset+max(1, maxBytes/size), limit)*size]
					if got := flat(d); err != nil || !bytes.Equal(got, want) || fsys.read > len(want)+32<<10 {
						t.Errorf("batches of %d bytes, offsets %d to %d, at most %d bytes: read %d bytes to return %d, want %d; %v",
							size, offset, limit, maxBytes, fsys.read, len(got), len(want), err)
					}
				}
			}
		}
	}
}

// Batches that wait for a slow client stay as they were verified, and the next read finds the corruption.
func TestFileIsCorruptedAfterARead(t *testing.T) {
	for name, corrupt := range map[string]func(file []byte, at int) []byte{
		"changed":   func(file []byte, at int) []byte { file[at] ^= 1; return file },
		"truncated": func(file []byte, at int) []byte { return file[:at] },
	} {
		t.Run(name, func(t *testing.T) {
			const intact = 30
			l, size := storedLog(t, vfs.OS, 60, 10_000)
			file := readFileOf(t, vfs.OS, l.segs[0].name)
			held, err := l.Read(0, 1<<20, true, math.MaxInt64)
			if err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(l.segs[0].name, corrupt(bytes.Clone(file), intact*size+size/2), 0o600); err != nil {
				t.Fatal(err)
			}
			d, err := l.Read(0, 1<<20, true, math.MaxInt64)
			overwriteFreeBlocks()
			if got := flat(d); err != nil || !bytes.Equal(got, file[:intact*size]) {
				t.Errorf("read %d bytes, want the %d before the corrupt batch; %v", len(got), intact*size, err)
			}
			_, err = l.Read(intact, 1<<20, true, math.MaxInt64)
			wantDamage(t, err)
			if !bytes.Equal(flat(held), file) {
				t.Error("the batches of the first read have changed")
			}
		})
	}
}

// The budget for responses counts the bytes that a read returns.
func TestSmallReadHoldsLittleMoreThanItReturns(t *testing.T) {
	l, size := storedLog(t, vfs.OS, 200, 10)
	d, err := l.Read(70, size, true, math.MaxInt64)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range d.v.held {
		t.Errorf("%d bytes hold a block of %d", d.Len(), len(c.buf))
	}
	if !bytes.Equal(flat(d), readFileOf(t, vfs.OS, l.segs[0].name)[70*size:71*size]) {
		t.Error("the batch differs from the file")
	}
}

// overwriteFreeBlocks changes the bytes of any view that uses a released block.
func overwriteFreeBlocks() {
	for i := range freeBlocks {
		for c := freeBlocks[i].Get(); c != nil; c = freeBlocks[i].Get() {
			clear(c.(*chunk).buf)
		}
	}
}

func TestTimestampLookupDistrustsACorruptLength(t *testing.T) {
	fsys := &meteredFS{FS: vfs.OS}
	l, _ := storedLog(t, fsys, 300, 10_000)
	file := readFileOf(t, vfs.OS, l.segs[0].name)
	file[posLength+1] = 0x20 // 2 MiB more
	if err := os.WriteFile(l.segs[0].name, file, 0o600); err != nil {
		t.Fatal(err)
	}
	fsys.read = 0
	_, _, _, err := l.OffsetForTimestamp(0)
	if wantDamage(t, err); fsys.read > scanAhead {
		t.Errorf("read %d bytes", fsys.read)
	}
}

func TestCopyData(t *testing.T) {
	for _, n := range []int{0, 7, pageSize, blockBytes} {
		p := bytes.Repeat([]byte("abc"), n)
		d := CopyData(p, 9)
		expect.That(d.Len(), d.Next(), bytes.Equal(flat(d), p)).Is(t, len(p), 9, true)
	}
}
