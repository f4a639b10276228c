package seglog

import (
	"bytes"
	"math"
	"os"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// flipBits corrupts one byte of the log's first segment, and returns the intact file.
func flipBits(t *testing.T, l *Log, at int, bits byte) []byte {
	t.Helper()
	file := readFileOf(t, vfs.OS, l.segs[0].name)
	corrupt := bytes.Clone(file)
	corrupt[at] ^= bits
	if err := os.WriteFile(l.segs[0].name, corrupt, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestCorruptLengthIsFoundBeforeItIsRead(t *testing.T) {
	fsys := &meteredFS{FS: vfs.OS}
	l, _ := storedLog(t, fsys, 300, 10_000)
	flipBits(t, l, 9, 0x20) // adds 2 MiB
	fsys.read = 0
	_, err := l.Read(0, 20_000, true, math.MaxInt64)
	wantDamage(t, err)
	if fsys.read > 64<<10 {
		t.Errorf("read %d bytes", fsys.read)
	}
}

// The CRC does not cover the base offset, so only the next header shows that it is too high.
func TestCorruptBaseOffsetIsNotReturned(t *testing.T) {
	for _, valueBytes := range []int{100, 2000, 3500} {
		l, size := storedLog(t, vfs.OS, 100, valueBytes)
		file := flipBits(t, l, size+7, 0x10)
		for offset := range 2 {
			for _, maxBytes := range []int{0, size, 2 * size, 1 << 20} {
				d, err := l.Read(int64(offset), maxBytes, true, math.MaxInt64)
				if got := flat(d); !bytes.HasPrefix(file[offset*size:], got) {
					t.Errorf("batches of %d bytes, at most %d from offset %d: got the corrupt batch", size, maxBytes, offset)
				} else if len(got) == 0 {
					wantDamage(t, err)
				}
			}
		}
	}
}

// Next to a gap, the neighbours do not show that an offset is wrong.
func TestCorruptBaseOffsetInAGapContradictsTheIndex(t *testing.T) {
	for _, corrupt := range []byte{16, 21} {
		r := newRig(t, 0)
		for _, offset := range []int64{0, 10, 20, 30, 40} {
			expect.NoError(t, r.Append(rigBytes(t, offset, offset+1), offset, 1))
		}
		r.restart()
		expect.NoError(t, errOf(r.index(r.segs[0].extentLocked())))
		r.edit(FileName(0, 0), setByte(207, corrupt))
		wantDamage(t, errOf(r.Read(18, 1000, true, math.MaxInt64)))
		d, err := r.Read(0, 1000, true, math.MaxInt64)
		expect.That(len(flat(d)), err, r.corrupt.Load()).Is(t, 200, nil, 1)
	}
}
