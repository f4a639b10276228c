package seglog

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/raftsman/raftsman/internal/model/record/recordtest"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// countingFS counts the bytes that are read from segments.
type countingFS struct {
	vfs.FS
	read *atomic.Int64
}

type countingFile struct {
	vfs.File
	read *atomic.Int64
}

func (f countingFS) wrap(name string, file vfs.File, err error) (vfs.File, error) {
	if err != nil || !strings.HasSuffix(name, logSuffix) {
		return file, err
	}
	return countingFile{file, f.read}, nil
}

func (f countingFS) Open(name string) (vfs.File, error) {
	file, err := f.FS.Open(name)
	return f.wrap(name, file, err)
}

func (f countingFS) OpenWrite(name string) (vfs.File, error) {
	file, err := f.FS.OpenWrite(name)
	return f.wrap(name, file, err)
}

func (f countingFile) ReadAt(p []byte, off int64) (int, error) {
	f.read.Add(int64(len(p)))
	return f.File.ReadAt(p, off)
}

// Open reads little of a large active segment. Without a usable checkpoint it reads more, and
// the log is the same.
func TestOpenFromCheckpoint(t *testing.T) {
	t.Parallel()
	var read atomic.Int64
	fsys := countingFS{dirs(t), &read}
	opts := Options{FS: fsys, Dir: "p", Writer: testWriter(t, WriterOptions{}), SegmentBytes: 1 << 30}
	l, m, r := mustOpen(t, opts, State{}), new(model), rand.New(rand.NewPCG(testseed.For(t), 2))
	for range 4 {
		for bytes := 0; bytes < 3<<19; {
			b, recs := randomBatch(t, r, recordtest.None, 8, 4<<10, 1000)
			bytes += len(b)
			if err := l.Append(b, m.append(b, recs, 3).base(), 3); err != nil {
				t.Fatal(err)
			}
		}
		if err := l.SyncTo(l.State()); err != nil {
			t.Fatal(err)
		}
	}
	last := l.State()
	whole := readFileOf(t, fsys, l.checkpointPath())
	flipped := bytes.Clone(whole)
	flipped[len(flipped)/2] ^= 4
	for _, c := range []struct {
		name string
		file []byte
		most int64
	}{
		{"whole", whole, checkpointEvery},
		{"torn", whole[:len(whole)-3], 2 * checkpointEvery},
		{"corrupt", flipped, last.Segments[0].Bytes + checkpointEvery},
		{"empty", nil, last.Segments[0].Bytes + checkpointEvery},
	} {
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		if err := fsys.Remove(l.checkpointPath()); err != nil {
			t.Fatal(err)
		}
		writeFile(t, fsys, l.checkpointPath(), c.file)
		read.Store(0)
		l = mustOpen(t, opts, last)
		if got := read.Load(); got > c.most {
			t.Errorf("%s: read %d bytes, want at most %d", c.name, got, c.most)
		}
		for range 20 {
			checkRead(t, l, m, r.Int64N(last.Next), 64<<10, true, last.Next)
		}
		checkTimes(t, l, m, r, 1000)
	}
}

func FuzzCheckpoint(f *testing.F) {
	info := SegmentInfo{Bytes: 1 << 20, LastOffset: 9, MaxTimestamp: 5}
	f.Add(appendCheckpoint(nil, info, []indexEntry{{}}), int64(2<<20))
	f.Fuzz(func(t *testing.T, p []byte, size int64) {
		of := SegmentInfo{Bytes: size, LastOffset: 100}
		s, used := decodeCheckpoints(p, of)
		if used > len(p) || used > 0 && (s.info.Bytes > size || checkEntries(s.entries, s.info) != nil) {
			t.Fatalf("%d of %d bytes give %+v", used, len(p), s)
		}
	})
}

func TestCheckpointMustFitItsSegment(t *testing.T) {
	first := appendCheckpoint(nil, SegmentInfo{Bytes: 100}, []indexEntry{{}})
	for second, want := range map[SegmentInfo]int{{Bytes: 200, LastOffset: 1}: 200, {Bytes: 201, LastOffset: 1}: 100, {Bytes: 100}: 100,
		{Bytes: 200, Generation: 1}: 100, {Bytes: 200}: 0} {
		s, used := decodeCheckpoints(appendCheckpoint(first, second, []indexEntry{{1, 100, 0}}), SegmentInfo{Bytes: 200})
		expect.That(s.info.Bytes, used).Is(t, want, want/100*len(first))
	}
}

func TestCheckpointFollowsTheActiveSegment(t *testing.T) {
	r, large := newRig(t, 0), encode(t, 0, []rec{{Value: make([]byte, checkpointEvery)}})
	r.opts.SegmentBytes = 3 * checkpointEvery
	r.restart()
	for i := range int64(3) { // the third begins another segment
		expect.That(r.Append(large, 2*i, 1), r.SyncTo(r.State()), r.disk.Count("^write.*checkpoint")).Is(t, nil, nil, 1)
		r.add(1)
		expect.NoError(t, r.SyncTo(r.State()))
		r.Log = reopened(t, r.Log, r.opts, r.State())
		expect.That(r.disk.Count("^write.*checkpoint"), r.disk.BytesRead() < 1000).Is(t, 0, true)
	}
	wrong := r.State().Segments[1]
	wrong.CRC++
	r.edit(checkpointName, func([]byte) []byte { return appendCheckpoint(nil, wrong, []indexEntry{{}}) })
	for _, whole := range []bool{true, false} {
		r.Log = reopened(t, r.Log, r.opts, r.State())
		expect.That(r.disk.BytesRead() > 1000).Is(t, whole)
	}
}
