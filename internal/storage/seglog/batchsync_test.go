package seglog

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/model/record/recordtest"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// together opens n logs whose syncs are made together.
func together(t *testing.T, fsys vfs.FS, n int, states []State) (w *Writer, logs []*Log, err error) {
	t.Helper()
	w = NewWriter(WriterOptions{FS: fsys, Dir: "/data", Buffered: true})
	for i := range n {
		l, err := Open(Options{FS: fsys, Dir: fmt.Sprintf("/data/p%d", i), Writer: w, SegmentBytes: 2000}, states[i])
		if err != nil {
			return w, logs, err
		}
		logs = append(logs, l)
	}
	return w, logs, nil
}

func closeAll(w *Writer, logs []*Log) {
	for _, l := range logs {
		l.Close()
	}
	w.Close()
}

func appendSome(t *testing.T, l *Log, r *rand.Rand) error {
	_, next := l.Offsets()
	value := make([]byte, r.IntN(900))
	for i := range value {
		value[i] = byte(r.Uint32())
	}
	return l.Append(encode(t, recordtest.None, []rec{{Timestamp: 1, Value: value}}), next, 1)
}

// TestSyncedTogether: the syncs of many logs become a few of the whole volume,
// and after a power loss at any of them each log opens at the last state whose
// SyncTo has returned nil, with whole segments.
func TestSyncedTogether(t *testing.T) {
	first, n := testseed.Range(t, 25)
	for seed := first; seed < first+uint64(n); seed++ {
		t.Run(fmt.Sprint("RAFTSMAN_SEED=", seed), func(t *testing.T) { togetherCase(t, rand.New(rand.NewPCG(seed, 1))) })
	}
}

func togetherCase(t *testing.T, r *rand.Rand) {
	m := vfs.NewMem()
	if err := errors.Join(m.MkdirAll("/data"), m.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	const logs = 12
	states := make([]State, logs)
	var files, volumes atomic.Int64
	for range 4 {
		fsys := vfs.NewCounted(m, func(call, _ string) {
			switch call {
			case vfs.CallVolume:
				volumes.Add(1)
			case vfs.CallFile:
				files.Add(1)
			}
		})
		w, all, err := together(t, fsys, logs, states)
		if err != nil {
			t.Fatal(err)
		}
		m.ArmCrash(1 + r.Int64N(60))
		for !m.Crashed() {
			var wg sync.WaitGroup
			synced := make([]bool, logs)
			next := make([]State, logs)
			for i, l := range all {
				for range 1 + r.IntN(4) {
					if err := appendSome(t, l, r); err != nil && !errors.Is(err, vfs.ErrCrashed) {
						t.Fatal(err)
					}
				}
				next[i] = l.State()
				wg.Go(func() { synced[i] = l.SyncTo(next[i]) == nil })
			}
			wg.Wait()
			for i := range all {
				if synced[i] {
					states[i] = next[i]
				}
			}
		}
		closeAll(w, all)
		m.Crash(r)
	}
	if files.Load() > 8*volumes.Load()+40 {
		t.Errorf("%d syncs of files, %d of the volume", files.Load(), volumes.Load())
	}
	w, all, err := together(t, m, logs, states)
	defer func() { closeAll(w, all) }()
	if err != nil {
		t.Fatal(err)
	}
	for i, l := range all {
		for offset := int64(0); offset < states[i].Next; { // each batch's checksum is looked at
			d, err := l.Read(offset, 1<<20, true, states[i].Next)
			if err != nil || d.Next() <= offset {
				t.Fatalf("log %d, read at %d of %d: %v", i, offset, states[i].Next, err)
			}
			offset = d.Next()
			flat(d)
		}
	}
}

// TestVolumeFails: a failed sync of the volume ends every log that waited for
// it, and is told once for each; it is not tried again.
func TestVolumeFails(t *testing.T) {
	m := vfs.NewMem()
	if err := m.MkdirAll("/data"); err != nil {
		t.Fatal(err)
	}
	fsys := vfs.NewFail(m, func(op vfs.Op, _ string) error {
		if op == vfs.OpSyncVolume {
			return syscall.EIO
		}
		return nil
	})
	const n = 8
	w, logs, err := together(t, fsys, n, make([]State, n))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { closeAll(w, logs) }()
	var wg sync.WaitGroup
	var failed, told atomic.Int64
	r := rand.New(rand.NewPCG(testseed.For(t), 1))
	for _, l := range logs {
		l.onFatal = func(error) { told.Add(1) }
		if err := appendSome(t, l, r); err != nil {
			t.Fatal(err)
		}
	}
	for _, l := range logs {
		wg.Go(func() {
			if errors.Is(l.SyncTo(l.State()), syscall.EIO) {
				failed.Add(1)
			}
		})
	}
	wg.Wait()
	if failed.Load() == 0 || told.Load() != failed.Load() {
		t.Fatalf("%d logs failed, %d were told", failed.Load(), told.Load())
	}
	for _, l := range logs {
		if err := appendSome(t, l, r); l.alive() != nil && err == nil {
			t.Fatal("a log whose sync has failed takes more")
		}
	}
}

// TestSyncedAgain: what is written to a segment that was synced before, be it during that
// sync or around the page cache, is durable once SyncTo says so.
func TestSyncedAgain(t *testing.T) {
	m := dirs(t)
	var during func() // called between the sync of a file and that of its name
	fsys := vfs.NewFail(m, func(op vfs.Op, _ string) error {
		if op == vfs.OpSyncDir && during != nil {
			during()
			during = nil
		}
		return nil
	})
	w := testWriter(t, WriterOptions{FS: fsys, Dir: "p", IdleAfter: time.Hour})
	l := mustOpen(t, Options{FS: fsys, Dir: "p", Writer: w}, State{})
	b := encode(t, recordtest.None, []rec{{Value: make([]byte, 3*directMin)}})
	write := func() {
		_, next := l.Offsets()
		err := l.Append(b, next, 1)
		if err == nil {
			_, err = l.flush(true, false)
		}
		if err != nil {
			t.Error(err)
		}
	}
	synced := func(what string) {
		t.Helper()
		st := l.State()
		if err := l.SyncTo(st); err != nil {
			t.Fatal(err)
		}
		left, err := Open(Options{FS: m.Image(nil), Dir: "p", Writer: w}, st)
		if err != nil {
			t.Fatalf("%s is lost: %v", what, err)
		}
		left.Close()
	}
	write()
	during = write
	synced("what was written first")
	synced("what was written during a sync")
	refusing := vfs.NewFail(m, func(op vfs.Op, _ string) error {
		if op == vfs.OpWrite {
			return syscall.EINVAL
		}
		return nil
	})
	for _, c := range []struct {
		what string
		disk vfs.FS
	}{{"what was written around the page cache", m}, {"what the file system did not take around it", refusing}} {
		direct, err := c.disk.OpenWrite(l.segs[0].name)
		if err != nil {
			t.Fatal(err)
		}
		l.wmu.Lock()
		l.segs[0].direct = direct
		l.wmu.Unlock()
		write()
		synced(c.what)
	}
}

// onVolume is a file system with a volume of the test's.
type onVolume struct {
	vfs.FS
	volume vfs.Volume
}

func (f onVolume) Volume(string) (vfs.Volume, error) { return f.volume, nil }

// otherVolume has none of a test's files.
type otherVolume struct{}

func (otherVolume) Sync() error         { return nil }
func (otherVolume) Holds(vfs.File) bool { return false }
func (otherVolume) Close() error        { return nil }

// TestOtherVolume: a sync of the whole volume is none of the files that are on another one.
func TestOtherVolume(t *testing.T) {
	m := dirs(t)
	w := testWriter(t, WriterOptions{FS: onVolume{m, otherVolume{}}, Dir: "p"})
	opts := Options{FS: m, Dir: "p/log", Writer: w, SegmentBytes: 1000}
	l := mustOpen(t, opts, State{})
	fill(t, l, 10*fewSyncs, 1) // more segments than are synced one by one
	st := l.State()
	if err := l.SyncTo(st); err != nil {
		t.Fatal(err)
	}
	opts.FS = m.Image(nil)
	mustOpen(t, opts, st)
}

// slowVolume is synced, and says so once it is let go.
type slowVolume struct {
	vfs.Volume
	synced, release chan struct{}
}

func (v slowVolume) Sync() error {
	err := v.Volume.Sync()
	v.synced <- struct{}{}
	<-v.release
	return err
}

// TestSyncedMeanwhile: a log that asks for a sync while the volume is being synced for others
// has to wait for the next one.
func TestSyncedMeanwhile(t *testing.T) {
	m := vfs.NewMem()
	if err := errors.Join(m.MkdirAll("/data"), m.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	v, err := m.Volume("/data")
	if err != nil {
		t.Fatal(err)
	}
	slow := slowVolume{v, make(chan struct{}, 2), make(chan struct{})}
	w, logs, err := together(t, onVolume{m, slow}, 2, make([]State, 2))
	if err != nil {
		t.Fatal(err)
	}
	defer closeAll(w, logs)
	release := sync.OnceFunc(func() { close(slow.release) })
	defer release()
	done := make(chan error, len(logs))
	start := func(l *Log, batches int) State {
		fill(t, l, batches, 1)
		st := l.State()
		go func() { done <- l.SyncTo(st) }()
		return st
	}
	start(logs[0], 10*fewSyncs) // more segments than are synced one by one
	<-slow.synced
	st := start(logs[1], 1)
	eventually(t, "the second log waits", func() bool {
		w.batch.mu.Lock()
		defer w.batch.mu.Unlock()
		return len(w.batch.waiting) == 1
	})
	release()
	if err := errors.Join(<-done, <-done); err != nil {
		t.Fatal(err)
	}
	l, err := Open(Options{FS: m.Image(nil), Dir: "/data/p1", Writer: w}, st)
	if err != nil {
		t.Fatalf("the second log is not durable: %v", err)
	}
	l.Close()
}

// Only files show which volume a request is on, so a sync of the volume does not cover one without files.
func TestDirectoryWithoutFilesIsSyncedSeparately(t *testing.T) {
	m := dirs(t)
	if err := m.MkdirAll("p/log"); err != nil {
		t.Fatal(err)
	}
	b := syncBatch{fs: m, volume: otherVolume{}}
	if err := errors.Join(b.syncAll([]*syncRequest{{loose: true}, {dirs: []string{"p"}}})...); err != nil {
		t.Fatal(err)
	}
	if names, err := m.Image(nil).List("p"); err != nil || len(names) != 1 {
		t.Errorf("after a power loss the directory has %v, %v", names, err)
	}
}
