package seglog

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// leaderLog is a log of m's batches from one on, in files of its own size.
func leaderLog(t *testing.T, w *Writer, m *model, upTo int, segmentBytes int64) *Log {
	t.Helper()
	l := mustOpen(t, Options{FS: vfs.NewMem(), Dir: "src", Writer: w, SegmentBytes: segmentBytes}, State{})
	for _, b := range m.batches[:upTo] {
		if err := l.Append(b.input, b.base(), b.epoch); err != nil {
			t.Fatal(err)
		}
	}
	return l
}

// TestStageChangesLeader: stagings are cut off by crashes and go on from leaders
// that hold the same batches in other files, or more of them, and once one that
// holds other batches at the same offsets. What is adopted in the end is the
// last leader's log, byte by byte.
func TestStageChangesLeader(t *testing.T) {
	first, n := testseed.Range(t, 60)
	w := tinyWriter(t)
	_, m := source(t, w)
	other := mustOpen(t, Options{FS: vfs.NewMem(), Dir: "other", Writer: w, SegmentBytes: 4000}, State{})
	fill(t, other, 60, 2)
	for seed := first; seed < first+uint64(n); seed++ {
		t.Run(fmt.Sprint("RAFTSMAN_SEED=", seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 6))
			mem := dirs(t)
			opts := Options{FS: mem, Dir: "p/log", Writer: w, SegmentBytes: 4000}
			have := mustOpen(t, opts, State{})
			for _, b := range m.batches[:r.IntN(30)] {
				if err := have.Append(b.input, b.base(), b.epoch); err != nil {
					t.Fatal(err)
				}
			}
			if err := have.SyncTo(have.State()); err != nil {
				t.Fatal(err)
			}
			before := have.State()
			for range 4 {
				leader := other
				if r.IntN(4) > 0 {
					leader = leaderLog(t, w, m, 30+r.IntN(len(m.batches)-30), int64(3000+1000*r.IntN(3)))
				}
				pin := leader.Pin()
				if r.IntN(2) == 0 {
					mem.ArmCrash(1 + r.Int64N(60))
				}
				budget := r.IntN(60_000)
				err := w.Stage(mem, "p/staged", pin.State(), have.Pin(), cutOff(pin, budget), nil, StageBytes)
				pin.Close()
				if err != nil && !errors.Is(err, errCutOff) && !errors.Is(err, vfs.ErrCrashed) && !mem.Crashed() {
					t.Fatal(err)
				}
				if mem.Crashed() || r.IntN(3) == 0 {
					have.Close()
					mem.Crash(r)
					have = mustOpen(t, opts, before)
				}
			}
			mem.ArmCrash(1 << 40)
			last := leaderLog(t, w, m, len(m.batches), 4000)
			pin := last.Pin()
			defer pin.Close()
			st := pin.State()
			var done, total int64
			err := w.Stage(mem, "p/staged", st, have.Pin(), pin.ReadAt, func(d, of int64) { done, total = d, of }, StageBytes)
			if err == nil {
				err = Staged(mem, "p/log", "p/staged", st)
			}
			if err != nil {
				t.Fatal(err)
			}
			if done != total || total == 0 {
				t.Fatalf("progress ended at %d of %d", done, total)
			}
			have.Close()
			if err := Adopt(mem, "p/log", "p/staged", st); err != nil {
				t.Fatal(err)
			}
			sameFiles(t, mem, "p/log", pin)
		})
	}
}

// logOf is a log with a value again and again: another one of the same length makes
// segments of the same names and lengths.
func logOf(t *testing.T, w *Writer, fsys vfs.FS, value string) *Log {
	t.Helper()
	l := mustOpen(t, Options{FS: fsys, Dir: "p/log", Writer: w, SegmentBytes: 1000}, State{})
	for at := range int64(60) {
		if err := l.Append(encode(t, 0, []rec{{Timestamp: at, Value: []byte(value)}}), at, 1); err != nil {
			t.Fatal(err)
		}
	}
	return l
}

// TestStageLeavesNothingElse: what the log behind has sealed does not stay for having the
// name and the length of a segment of the leader.
func TestStageLeavesNothingElse(t *testing.T) {
	w, mem := tinyWriter(t), dirs(t)
	have, leader := logOf(t, w, mem, "one"), logOf(t, w, vfs.NewMem(), "two").Pin()
	defer leader.Close()
	st := leader.State()
	err := errors.Join(w.Stage(mem, "p/staged", st, pinOf(have), leader.ReadAt, nil, StageBytes), have.Close(), Adopt(mem, "p/log", "p/staged", st))
	if err != nil {
		t.Fatal(err)
	}
	sameFiles(t, mem, "p/log", leader)
}

// TestStageReturnsToALeader: a staging was complete when another leader's began over it
// and the power failed. What the first leader wants then is complete or it is not,
// though the other one's segments have the same names and lengths.
func TestStageReturnsToALeader(t *testing.T) {
	w := tinyWriter(t)
	first, second := logOf(t, w, vfs.NewMem(), "one").Pin(), logOf(t, w, vfs.NewMem(), "two").Pin()
	defer first.Close()
	defer second.Close()
	for n := int64(1); ; n++ {
		mem := dirs(t)
		if err := w.Stage(mem, "p/staged", first.State(), nil, first.ReadAt, nil, StageBytes); err != nil {
			t.Fatal(err)
		}
		mem.ArmCrash(n)
		if err := w.Stage(mem, "p/staged", second.State(), nil, second.ReadAt, nil, StageBytes); !mem.Crashed() {
			if err != nil {
				t.Fatal(err)
			}
			return
		}
		mem.Crash(nil)
		if err := w.Stage(mem, "p/staged", first.State(), nil, first.ReadAt, nil, StageBytes); err != nil {
			t.Fatal(err)
		}
		if err := Adopt(mem, "p/log", "p/staged", first.State()); err != nil {
			t.Fatal(err)
		}
		sameFiles(t, mem, "p/log", first)
	}
}

// TestStageFailedSyncs fails each fsync of two stagings once. What the next call makes of
// it is there after a power loss, and nothing is fetched twice.
func TestStageFailedSyncs(t *testing.T) {
	w := tinyWriter(t)
	src, m := source(t, w)
	older, newer := leaderLog(t, w, m, len(m.batches)-7, 4000).Pin(), src.Pin()
	defer older.Close()
	defer newer.Close()
	once := 0
	for n := int64(0); ; n++ { // 0 fails none
		mem, syncs, fetched := dirs(t), failSync{}, 0
		syncs.in.Store(n)
		disk := vfs.NewFail(mem, syncs.hook)
		for _, pin := range []*Pin{older, newer} {
			stage := func() error {
				return w.Stage(disk, "p/staged", pin.State(), nil, func(base int64, p []byte, off int64) (int, error) {
					n, err := pin.ReadAt(base, p, off)
					fetched += n
					return n, err
				}, nil, StageBytes)
			}
			err := stage()
			if errors.Is(err, syscall.EIO) {
				err = stage()
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if n == 0 {
			once = fetched
		}
		mem.Crash(nil)
		if err := Adopt(mem, "p/log", "p/staged", newer.State()); err != nil {
			t.Fatalf("after fsync %d had failed: %v", n, err)
		}
		sameFiles(t, mem, "p/log", newer)
		if fetched != once {
			t.Errorf("after fsync %d had failed %d bytes were fetched, all are %d", n, fetched, once)
		}
		if syncs.in.Load() > 0 {
			return
		}
	}
}

var errCutOff = errors.New("the connection broke")

func cutOff(pin *Pin, budget int) Fetch {
	return func(base int64, p []byte, off int64) (int, error) {
		if budget <= 0 {
			return 0, errCutOff
		}
		n, err := pin.ReadAt(base, p[:min(len(p), budget, 900)], off)
		budget -= n
		return n, err
	}
}

func sameFiles(t *testing.T, fsys vfs.FS, dir string, pin *Pin) {
	t.Helper()
	for _, info := range pin.State().Segments {
		f, err := fsys.Open(vfs.Join(dir, logName(info.Base)))
		if err != nil {
			t.Fatal(err)
		}
		got, want := make([]byte, info.Bytes), make([]byte, info.Bytes)
		if _, err := f.ReadAt(got, 0); err != nil {
			t.Fatal(err)
		}
		f.Close()
		if n, _ := pin.ReadAt(info.Base, want, 0); int64(n) != info.Bytes || string(got) != string(want) {
			t.Fatalf("segment %d differs", info.Base)
		}
	}
}

// TestStageLeavesSealedSegments: what the log has sealed is neither fetched nor
// copied, and what is staged is not read again.
func TestStageLeavesSealedSegments(t *testing.T) {
	w := tinyWriter(t)
	src, m := source(t, w)
	pin := src.Pin()
	defer pin.Close()
	st := pin.State()
	mem := dirs(t)
	have := mustOpen(t, Options{FS: mem, Dir: "p/log", Writer: w, SegmentBytes: 4000}, State{})
	for _, b := range m.batches[:len(m.batches)-7] {
		if err := have.Append(b.input, b.base(), b.epoch); err != nil {
			t.Fatal(err)
		}
	}
	have.SetStart(m.start)
	live := have.Pin()
	if err := w.Stage(mem, "p/staged", st, live, pin.ReadAt, nil, StageBytes); err != nil {
		t.Fatal(err)
	}
	kept := 0
	for _, info := range st.Segments {
		if _, err := mem.Stat(vfs.Join("p/staged", logName(info.Base))); err != nil {
			kept++
		}
	}
	if kept < 2 || kept == len(st.Segments) {
		t.Fatalf("%d of %d segments stayed where they are", kept, len(st.Segments))
	}
	// A segment that stays and goes after all is noticed.
	name := vfs.Join("p/log", logName(st.Segments[0].Base))
	have.Close()
	if err := mem.Rename(name, name+".away"); err != nil {
		t.Fatal(err)
	}
	if err := Staged(mem, "p/log", "p/staged", st); !errors.Is(err, ErrNotStaged) {
		t.Fatalf("got %v", err)
	}
	if err := mem.Rename(name+".away", name); err != nil {
		t.Fatal(err)
	}
	if err := Adopt(mem, "p/log", "p/staged", st); err != nil {
		t.Fatal(err)
	}
	sameFiles(t, mem, "p/log", pin)
}

// TestPinHolds counts what only pins keep.
func TestPinHolds(t *testing.T) {
	w := tinyWriter(t)
	l := mustOpen(t, Options{FS: dirs(t), Dir: "p/log", Writer: w, SegmentBytes: 4000}, State{})
	m := fill(t, l, 60, 1)
	pin := l.Pin()
	if n := pin.Held(); n != 0 {
		t.Fatalf("a new pin holds %d bytes", n)
	}
	l.SetStart(m.next / 2)
	if err := l.SyncTo(l.State()); err != nil {
		t.Fatal(err)
	}
	if err := l.RemoveObsolete(l.State()); err != nil {
		t.Fatal(err)
	}
	if n := pin.Held(); n < 4000 {
		t.Fatalf("a pin holds %d bytes of what is obsolete", n)
	}
	if err := pin.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestPinLeavesWhatOthersHold: a compaction, or a slow follower, may hold more than a
// leader lets a follower pin. The next follower's pin does not begin with that.
func TestPinLeavesWhatOthersHold(t *testing.T) {
	l := mustOpen(t, Options{FS: dirs(t), Dir: "p/log", Writer: tinyWriter(t), SegmentBytes: 4000}, State{})
	m := fill(t, l, 60, 1)
	remove := func() {
		t.Helper()
		st := l.State()
		if err := errors.Join(l.SyncTo(st), l.RemoveObsolete(st)); err != nil {
			t.Fatal(err)
		}
	}
	first := l.Pin()
	before := l.State()
	l.SetStart(m.next / 2)
	remove()
	second := l.Pin()
	if n := second.Held(); n != 0 {
		t.Errorf("a new pin holds %d bytes that were obsolete before", n)
	}
	if err := second.Serve(before); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("it serves a state whose files go with another pin: %v", err)
	}
	l.SetStart(m.next)
	remove()
	if n, all := second.Held(), first.Held(); n < 4000 || n >= all {
		t.Errorf("it holds %d bytes of what became obsolete since, the pin before it %d", n, all)
	}
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	for _, info := range second.State().Segments {
		if err := second.Prove(info.Base); err != nil {
			t.Errorf("segment %d went with the other pin: %v", info.Base, err)
		}
	}
	if err := second.Close(); err != nil {
		t.Fatal(err)
	}
	if names, err := l.fs.List("p/log"); err != nil || len(names) != 0 {
		t.Errorf("%v are left, %v", names, err)
	}
}

// TestPinServesAnOlderState: a follower fetches what the leader's last manifest names, though
// a compaction has put other segments in its place.
func TestPinServesAnOlderState(t *testing.T) {
	l := mustOpen(t, Options{FS: dirs(t), Dir: "p/log", Writer: tinyWriter(t), SegmentBytes: 4000}, State{})
	k := &keyed{r: rand.New(rand.NewPCG(testseed.For(t), 1))}
	for range 100 {
		k.append(t, l, 20)
	}
	st := l.State()
	compactNow(t, l, CompactRequest{Seq: 1, UpTo: upTo(st), SegmentBytes: 4000, Memory: 1 << 20})
	pin := l.Pin()
	defer pin.Close()
	if err := pin.Serve(st); err != nil {
		t.Fatal(err)
	}
	for _, info := range st.Segments {
		if err := proveFile(&pinFile{pin: pin, base: info.Base, name: info.FileName(), size: info.Bytes}, info); err != nil {
			t.Error(err)
		}
	}
}
