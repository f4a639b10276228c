package seglog

import (
	"bytes"
	"math"
	"math/rand/v2"
	"os"
	"testing"

	"github.com/raftsman/raftsman/internal/model/record/recordtest"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// directLog returns a log of 6 MB, of which most has left the tail, and its file's content.
func directLog(t *testing.T) (*Log, []byte) {
	w := testWriter(t, WriterOptions{TailBytes: 1 << 20, ChunkBytes: 256 << 10})
	l := mustOpen(t, Options{FS: vfs.OS, Dir: t.TempDir() + "/p", Writer: w}, State{})
	value, random := make([]byte, 30_011), rand.NewChaCha8([32]byte{})
	for offset := range int64(200) {
		_, _ = random.Read(value)
		expect.NoError(t, l.Append(encode(t, recordtest.None, []rec{{Value: value}}), offset, 1))
	}
	expect.NoError(t, l.SyncTo(l.State()))
	if !l.segs[0].uncached.Load() {
		t.Skip("the file system has no direct I/O")
	}
	return l, readFileOf(t, vfs.OS, l.segs[0].name)
}

func TestOnlyTheFirstPassIsDirect(t *testing.T) {
	l, file := directLog(t)
	for pass := range 2 {
		var got []byte
		for offset := int64(0); offset < 100; {
			d, err := l.Read(offset, 700_000, true, math.MaxInt64)
			expect.NoError(t, err)
			offset = d.Next()
			got = append(got, flat(d)...)
		}
		h, cached := l.w.handles.Get(l.segs[0])
		if cached {
			h.release()
		}
		expect.That(bytes.HasPrefix(file, got), cached).Is(t, true, pass > 0)
	}
}

func TestDirectReadFindsDamage(t *testing.T) {
	for _, truncated := range []bool{false, true} {
		l, file := directLog(t)
		if file[100_000] ^= 1; truncated {
			file = file[:100_000]
		}
		expect.NoError(t, os.WriteFile(l.segs[0].name, file, 0o600))
		d, err := l.Read(0, 1<<20, true, math.MaxInt64)
		expect.That(d.Next(), err).Is(t, 3, nil)
		d.Release()
		_, err = l.Read(3, 1<<20, true, math.MaxInt64)
		wantDamage(t, err)
	}
}

func TestRefusedDirectReadUsesThePageCache(t *testing.T) {
	l := mustOpen(t, Options{FS: vfs.NewMem(), Dir: "/p", Writer: testWriter(t, WriterOptions{})}, State{})
	expect.NoError(t, l.Append(encode(t, recordtest.None, []rec{{Value: make([]byte, blockBytes)}}), 0, 1), l.SyncTo(l.State()))
	l.segs[0].uncached.Store(true)
	var v view
	defer v.release()
	expect.NoError(t, v.addFile(l.segs[0], 0, blockBytes))
	expect.That(v.size).Is(t, blockBytes)
}
