package seglog

import (
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/model/record/recordtest"
	"github.com/raftsman/raftsman/internal/storage/iosched"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

// quietLog is a write-ahead log that is in use, and has all the room.
type quietLog struct{ *iosched.Scheduler }

func (q quietLog) Written() uint64 { q.Commits.Observe(time.Millisecond); return 0 }
func (quietLog) Slack() int64      { return 1 << 30 }

// pacedDisk has new logs beside a write-ahead log that is in use.
type pacedDisk struct {
	mem         *vfs.Mem
	goals       []Goal
	volumeSyncs atomic.Int64
	failing     atomic.Value // a vfs.Op that fails once
}

func newPacedDisk(t *testing.T, opts WriterOptions, logs, bytes int) *pacedDisk {
	d, s := &pacedDisk{mem: vfs.NewMem()}, &iosched.Scheduler{}
	expect.NoError(t, d.mem.MkdirAll("/data"), d.mem.SyncDir("/"))
	go s.Run(t.Context(), quietLog{s})
	time.Sleep(time.Second)
	opts.Dir, opts.Scheduler, opts.FS = "/data", s, vfs.NewFail(d.mem, func(op vfs.Op, _ string) error {
		if op == vfs.OpSyncVolume {
			d.volumeSyncs.Add(1)
		}
		if d.failing.CompareAndSwap(op, vfs.Op("")) {
			return syscall.EIO
		}
		return nil
	})
	w, batch := testWriter(t, opts), encode(t, recordtest.None, []rec{{Value: make([]byte, bytes)}})
	for i := range logs {
		l, err := Open(Options{FS: opts.FS, Dir: fmt.Sprintf("/data/p%d/log", i), Writer: w, Late: true}, State{})
		expect.NoError(t, err)
		t.Cleanup(func() { l.Close() })
		expect.NoError(t, l.Append(batch, 0, 1))
		d.goals = append(d.goals, Goal{l, l.State()})
	}
	return d
}

func patientFor(d time.Duration) iosched.Patience {
	end := time.Now().Add(d)
	return func() time.Duration {
		if time.Now().Before(end) {
			return time.Minute
		}
		return 0
	}
}

func TestSpreadSyncSurvivesAPowerLoss(t *testing.T) {
	for name, c := range map[string]struct {
		patience          time.Duration
		files, bytes      int
		wantedVolumeSyncs int64
	}{
		"with time":           {time.Minute, 0, 100, 0},
		"hurried halfway":     {50 * time.Millisecond, 0, 100, 1},
		"with few open files": {time.Minute, 2, 100, 0},
		"with closed files":   {time.Minute, 2, 20_000, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newPacedDisk(t, WriterOptions{WriteFiles: c.files}, 20, c.bytes)
				expect.That(SyncSpread(d.goals, patientFor(c.patience)), d.volumeSyncs.Load()).Is(t, nil, c.wantedVolumeSyncs)
				image := d.mem.Image(nil)
				for _, g := range d.goals {
					mustOpen(t, Options{FS: image, Dir: g.Log.dir, Writer: g.Log.w}, g.State)
				}
			})
		})
	}
}

func TestFailedSpreadSyncIsNotRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newPacedDisk(t, WriterOptions{}, 3, 100)
		d.failing.Store(vfs.OpSync)
		expect.That(SyncSpread(d.goals, patientFor(time.Minute)), SyncAll(d.goals)).Is(t, syscall.EIO, syscall.EIO)
	})
}

func TestFailedVolumeSyncConcernsAllLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newPacedDisk(t, WriterOptions{}, 10, 100)
		d.failing.Store(vfs.OpSyncVolume)
		expect.That(SyncAll(d.goals[:5]), SyncAll(d.goals[5:])).Is(t, syscall.EIO, syscall.EIO)
	})
}

func TestNewFilesArePacedAndFlushed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newPacedDisk(t, WriterOptions{Workers: 1}, 200, 17_000)
		w := d.goals[0].Log.w
		time.Sleep(100 * time.Millisecond)
		early := w.writing.Load()
		time.Sleep(time.Second)
		expect.That(early < 50, w.writing.Load(), d.volumeSyncs.Load()).Is(t, true, 200, 3)
	})
}

func TestShortMemoryEndsThePacing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now().Add(time.Second)
		newPacedDisk(t, WriterOptions{TailBytes: 4 << 20}, 40, 1<<20)
		if took := time.Since(began); took > 900*time.Millisecond {
			t.Errorf("appends of 40 MiB waited %v", took)
		}
	})
}

func TestWrittenChunksDoNotKeepMemoryShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newPacedDisk(t, WriterOptions{TailBytes: 4 << 20}, 2, 4<<20)
		expect.That(SyncAll(d.goals), d.goals[0].Log.w.tails.short()).Is(t, nil, false)
	})
}
