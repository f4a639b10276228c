package seglog

import (
	"fmt"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testdisk"
)

func TestBackgroundWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 0)
		after := func(d time.Duration) int64 { time.Sleep(d); synctest.Wait(); return r.w.Stats().WrittenBytes }
		after(5 * time.Hour)
		r.add(5)
		expect.That(after(0), r.files("log", "")).Is(t, 400, "[0.index 0.log]")
		r.holds(0, 5)
		expect.That(r.disk.BytesRead(), after(time.Hour), after(time.Hour/2), r.w.tails.filling.Len()).Is(t, 0, 400, 500, 0)
		expect.That(r.SyncTo(r.State()), r.disk.OpenFiles()).Is(t, nil, 0)

		r.disk.Break("^write", syscall.ENOSPC)
		r.add(88)
		expect.That(after(time.Second), r.fatal.Load()).Is(t, 500, 0)
		expect.That(r.WrittenAt(4)).Is(t, expect.Any, false)
		r.disk.Break("", nil)
		expect.That(after(fullPause), r.SyncTo(r.State()), r.disk.OpenFiles()).Is(t, 9200, nil, 1)
		r.restart()

		large := encode(t, 0, []rec{{Value: make([]byte, 100<<10)}})
		expect.NoError(t, r.SetSegmentBytes(1<<20), r.Append(large, 93, 1))
		written := after(0) - 9300
		expect.That(written > 36<<10, written < int64(len(large))).Is(t, true, true) // only full chunks
		r.restart()

		r.disk.Break("^write", syscall.EIO)
		r.add(1)
		after(2 * time.Hour)
		expect.That(r.fatal.Load(), r.w.Stats().TailBytes, errOf(r.Read(94, 100, true, 95)), r.corrupt.Load()).Is(t, 1, 0, syscall.EIO, 0)
		expect.That(r.Close(), errOf(r.Read(0, 100, true, 95))).Is(t, nil, ErrClosed)
	})
}

func TestWaitingAppendEnds(t *testing.T) {
	for _, c := range []struct {
		end  func(*rig)
		want error
	}{
		{func(r *rig) { r.Interrupt() }, ErrClosed},
		{func(r *rig) { r.w.Close() }, ErrClosed},
		{func(r *rig) { r.disk.Break("^write", syscall.EIO) }, syscall.EIO},
		{func(r *rig) { r.disk.Break("", nil) }, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, done := newRig(t, 4), make(chan error, 1)
			r.Skip(5)
			r.disk.Break("^write.*log$", syscall.ENOSPC)
			go func() { done <- r.Append(encode(t, 0, []rec{{Value: make([]byte, 300<<10)}}), 5, 1) }()
			synctest.Wait()
			st := r.State() // the new segment is not visible yet
			expect.That(r.w.Stats().Waiting, len(st.Segments), st.Sealed).Is(t, 1, 1, true)
			expect.That(r.Active()).Is(t, 0, false)
			expect.That(r.MaxTimestamp()).Is(t, 3, 103, true, nil)
			expect.That(r.Read(4, 100, true, 9)).Is(t, Data{}, nil)
			c.end(r)
			time.Sleep(time.Second)
			expect.That(len(done)).Is(t, 1)
			expect.That(<-done, r.w.Stats().Waiting, r.Size() > 400).Is(t, c.want, 0, c.want == nil)
			if c.want == nil {
				expect.That(r.w.Waits() > 0).Is(t, true)
			}
			if c.want == syscall.EIO {
				expect.That(r.w.Stats().TailBytes).Is(t, 0)
			}
		})
	}
}

func TestSyncAll(t *testing.T) {
	for _, c := range []struct {
		dir                      string
		logs, files, syncs, open int
	}{
		{".", 2, 9, 4, 2}, {".", 3, 9, 1, 3}, {".", 2, 1, 1, 1}, {"", 5, 9, 10, 5}, {"", 3, 1, 6, 1},
	} {
		testdisk.Sweep(t, func(t *testing.T, d *testdisk.Disk) {
			synctest.Test(t, func(t *testing.T) {
				w := testWriter(t, WriterOptions{FS: d, Dir: c.dir, WriteFiles: c.files, TailBytes: 1 << 17, ChunkBytes: 8 << 10})
				var goals []Goal
				fatal := 0
				for i := range c.logs + 1 { // the last one stays empty
					l := mustOpen(t, Options{FS: d, Dir: fmt.Sprint(i), Writer: w, OnFatal: func(error) { fatal++ }}, State{})
					if i < c.logs {
						expect.NoError(t, l.Append(rigBytes(t, 0, 1), 0, 1))
					}
					goals = append(goals, Goal{l, l.State()})
				}
				d.Count("")
				ok := d.Try(t, "", func() error { return SyncAll(goals) })
				if expect.That(fatal == 0, goals[c.logs].Log.alive()).Is(t, ok, nil); !ok {
					return
				}
				expect.That(d.Count("^sync"), d.OpenFiles() <= int64(c.open)).Is(t, c.syncs, true)
				for _, g := range goals {
					sameFiles(t, d.Mem.Image(nil), g.Log.dir, g.Log.Pin())
				}
			})
		})
	}
}
