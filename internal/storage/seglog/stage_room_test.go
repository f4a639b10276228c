package seglog

import (
	"errors"
	"math"
	"slices"
	"syscall"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// TestStagingsLeaveRoom: stagings count in what is to stay free on the disk, and what
// others have still to write there. Each one gives back what it was promised.
func TestStagingsLeaveRoom(t *testing.T) {
	src, _ := source(t, tinyWriter(t))
	pin := src.Pin()
	defer pin.Close()
	st := pin.State()
	size := int64(0)
	for _, info := range st.Segments {
		size += info.Bytes
	}
	least := 2 * size
	w := NewWriter(WriterOptions{MinFree: least})
	defer w.Close()
	mem := dirs(t)
	full := func(what, dir string, promised bool) {
		t.Helper()
		none := func(int64, []byte, int64) (int, error) {
			t.Errorf("%s: it fetches", what)
			return 0, errCutOff
		}
		if err := w.Stage(mem, dir, st, nil, none, nil); !errors.Is(err, syscall.ENOSPC) || errors.Is(err, ErrPromised) != promised {
			t.Errorf("%s: %v", what, err)
		}
	}
	mem.SetCapacity(least + size - 1)
	full("too little stays free", "p/a", false)

	mem.SetCapacity(least + 2*size - 1)
	if err := w.Stage(mem, "p/a", st, nil, cutOff(pin, int(size/2)), nil); !errors.Is(err, errCutOff) {
		t.Fatal(err)
	}
	err := w.Stage(mem, "p/a", st, nil, func(base int64, p []byte, off int64) (int, error) {
		full("another one is on its way", "p/b", true)
		return pin.ReadAt(base, p, off)
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	full("another one is there", "p/b", false)
	mem.SetCapacity(least + 2*size + readyBytes) // and their lists
	if err := w.Stage(mem, "p/b", st, nil, pin.ReadAt, nil); err != nil {
		t.Error(err)
	}

	// The last bytes of one may be among those that are to stay free.
	if err := w.Stage(mem, "p/c", st, nil, cutOff(pin, int(size*3/4)), nil); !errors.Is(err, syscall.ENOSPC) {
		t.Error(err)
	}
	mem.SetCapacity(0)
	if err := w.Stage(mem, "p/c", st, nil, cutOff(pin, int(size*3/4)), nil); !errors.Is(err, errCutOff) {
		t.Error(err)
	}
	mem.SetCapacity(mem.Used() + least*3/4)
	if err := w.Stage(mem, "p/c", st, nil, pin.ReadAt, nil); err != nil {
		t.Error(err)
	}
	if w.room.promised != 0 {
		t.Errorf("%d bytes stay promised", w.room.promised)
	}
}

// TestStagingThatFreesSpace: a log whose segments go with the installation may be staged
// on a disk that is nearly full: nothing else would free it.
func TestStagingThatFreesSpace(t *testing.T) {
	src, _ := source(t, tinyWriter(t))
	pin := src.Pin()
	defer pin.Close()
	st, mem, size := pin.State(), dirs(t), int64(0)
	for _, info := range st.Segments {
		size += info.Bytes
	}
	w := NewWriter(WriterOptions{MinFree: 2 * size})
	defer w.Close()
	behind := mustOpen(t, Options{FS: mem, Dir: "p/log", Writer: w, SegmentBytes: 4000}, State{})
	fill(t, behind, 120, 2)
	have := behind.Pin()
	defer have.Close()
	if frees := have.frees(st); frees < size {
		t.Fatalf("the log behind has %d bytes, %d are fetched", frees, size)
	}
	if err := behind.SyncTo(have.State()); err != nil { // or its files grow meanwhile
		t.Fatal(err)
	}
	mem.SetCapacity(mem.Used() + 2*size)
	if err := w.Stage(mem, "p/other", st, nil, pin.ReadAt, nil); !errors.Is(err, syscall.ENOSPC) || errors.Is(err, ErrPromised) {
		t.Errorf("one that frees nothing: %v", err)
	}
	if err := w.Stage(mem, "p/staged", st, have, pin.ReadAt, nil); err != nil {
		t.Error(err)
	}
}

func TestRoomLimits(t *testing.T) {
	for _, c := range []struct{ bytes, frees, needs int64 }{{101, 100, 501}, {100, 0, 300}, {101, 101, 201}} {
		mem, r := vfs.NewMem(), room{least: 400}
		mem.SetCapacity(c.needs - 1)
		err := r.take(mem, ".", c.bytes, c.frees)
		mem.SetCapacity(c.needs)
		expect.That(err, errors.Is(err, ErrPromised), r.take(mem, ".", c.bytes, c.frees), r.take(mem, ".", c.bytes, c.frees)).Is(t, syscall.ENOSPC, false, nil, ErrPromised)
	}
}

func TestStageReservesWhatIsMissing(t *testing.T) {
	r, pin := newRig(t, 5), newRig(t, 10).Pin()
	expect.NoError(t, r.disk.MkdirAll("staged"), vfs.WriteFileAtomic(r.disk, "staged/"+logName(8), make([]byte, 50)))
	var promised, progress []int64
	expect.NoError(t, r.w.Stage(r.disk, "staged", pin.st, r.Pin(), func(base int64, p []byte, off int64) (int, error) {
		promised = append(promised, r.w.room.promised)
		return pin.ReadAt(base, p, off)
	}, func(done, _ int64) { progress = append(progress, done) }))
	expect.That(promised, slices.Contains(progress, 500), progress[len(progress)-1]).Is(t, "[450 150 200]", true, 1000)
	expect.That(r.Pin().frees(pin.st), r.Pin().frees(r.State()), r.Pin().frees(State{})).Is(t, 100, 100, 500)
	huge := newRig(t, 6).State()
	huge.Segments[0].Bytes = math.MaxInt64
	expect.That(r.w.Stage(r.disk, "huge", huge, nil, cutOff(pin, 0), nil)).Is(t, syscall.ENOSPC)
}
