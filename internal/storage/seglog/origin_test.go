package seglog

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/diskspace"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// fileOrigin is a batch in a file.
type fileOrigin struct {
	file   vfs.File
	offset int64
	fails  bool // and leaves other bytes
}

func (o fileOrigin) Offset() int64 { return o.offset }

func (o fileOrigin) CloneTo(target vfs.File, at, skip, size int64) bool {
	if o.fails {
		_, _ = target.WriteAt(bytes.Repeat([]byte{0xee}, int(size)), at) // or the disk has crashed
		return false
	}
	return vfs.CloneRange(target, o.file, o.offset+skip, at, size) == nil
}

// originAt puts a batch into a file of its own.
func originAt(t *testing.T, m *vfs.Mem, batch []byte, offset int64) fileOrigin {
	expect.NoError(t, m.RemoveAll("origin"))
	f, err := m.Create("origin")
	expect.NoError(t, err)
	expect.NoError(t, errOf(f.WriteAt(batch, offset)))
	return fileOrigin{file: f, offset: offset}
}

// Whichever clones succeed, and wherever chunks end, the files are those of a log that clones nothing.
func TestClonedSegmentsAreTheSame(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.For(t), 0))
	m := vfs.NewMem()
	m.SetSmallestClone(pageSize)
	cloning := Options{FS: m, Dir: "cloned", SegmentBytes: 200_000, Writer: tinyWriter(t)}
	l := mustOpen(t, cloning, State{})
	plain := mustOpen(t, Options{FS: m, Dir: "plain", SegmentBytes: 200_000, Writer: tinyWriter(t)}, State{})
	for offset := range int64(300) {
		value := make([]byte, r.IntN(40_000))
		for i := range value {
			value[i] = byte(r.Uint32())
		}
		batch := encode(t, 0, []rec{{Value: value}})
		end := l.End()
		origin := originAt(t, m, batch, end.Add(int64(len(batch)))+int64(r.IntN(10)/9))
		origin.fails = r.IntN(10) == 0
		expect.NoError(t, l.AppendFrom(origin, batch, offset, 3), plain.Append(batch, offset, 3))
		if r.IntN(10) == 0 {
			expect.NoError(t, l.SyncTo(l.State()))
		}
	}
	st := l.State()
	expect.NoError(t, l.SyncTo(st), plain.SyncTo(plain.State()))
	image := m.Image(r)
	for _, s := range st.Segments {
		if !bytes.Equal(readFileOf(t, image, "cloned/"+s.FileName()), readFileOf(t, image, "plain/"+s.FileName())) {
			t.Errorf("%s differs", s.FileName())
		}
	}
	if m.Cloned() < l.Size()/2 {
		t.Errorf("only %d of %d bytes were cloned", m.Cloned(), l.Size())
	}
}

func TestClonedBatchIsReadFromMemory(t *testing.T) {
	for _, full := range []int64{1, 1 << 40} {
		m := vfs.NewMem()
		m.SetSmallestClone(pageSize)
		unreadable := vfs.NewFail(m, func(op vfs.Op, _ string) error {
			if op == vfs.OpRead {
				return errors.ErrUnsupported
			}
			return nil
		})
		ledger := &diskspace.Ledger{FS: m}
		ledger.Below[diskspace.Full] = full
		ledger.Measure()
		l := mustOpen(t, Options{FS: unreadable, Dir: "log", Writer: testWriter(t, WriterOptions{Ledger: ledger})}, State{})
		batch := encode(t, 0, []rec{{Value: make([]byte, 100_000)}})
		expect.NoError(t, l.AppendFrom(originAt(t, m, batch, 0), batch, 0, 0))
		expect.NoError(t, l.SyncTo(l.State()))
		data, err := l.Read(0, len(batch), true, 1)
		expect.That(err, len(flat(data)), m.Cloned() > 0).Is(t, nil, len(batch), !ledger.NearlyFull())
	}
}
