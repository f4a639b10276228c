package datadir

import (
	"errors"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

func TestDataDisk(t *testing.T) {
	mem := vfs.NewMem()
	must(t, runNode(mem, "/data", "/a", 0, 1, nil))
	synctest.Test(t, func(t *testing.T) {
		var (
			freezer  vfs.Freezer
			broken   atomic.Bool
			failures atomic.Int32
			written  atomic.Uint64
		)
		fsys := vfs.NewFail(mem, func(op vfs.Op, name string) error {
			if !strings.HasPrefix(name, "/data") {
				return nil
			}
			if op == vfs.OpSync && broken.Load() {
				failures.Add(1)
				return syscall.EIO
			}
			return freezer.Hook(op, name)
		})
		d, err := Open(fsys, "/data", "wal")
		must(t, err)
		must(t, d.UseWALDir("/a"), d.Initialized("wal"))
		disk, ended := NewDisk(d), make(chan error)
		go func() { ended <- disk.Run(t.Context(), written.Load) }()
		first, _ := readCounter(fsys, "/a")
		for i, step := range []struct {
			do               func()
			raised           uint64
			reserve, stalled bool
		}{
			{disk.ReleaseReserve, 0, true, false},
			{func() { disk.SetTight(true) }, 0, true, false},
			{disk.ReleaseReserve, 0, false, false},
			{func() { disk.SetTight(false) }, 0, true, false},
			{func() { written.Add(1) }, 2, true, false},
			{func() { freezer.Freeze(); written.Add(1) }, 2, true, true},
			{freezer.Thaw, 4, true, false},
		} {
			step.do()
			time.Sleep(2 * stallAfter)
			synctest.Wait()
			n, _ := readCounter(fsys, "/a")
			if reserve := d.exists(d.Path(reserveFile)); n-first != step.raised || reserve != step.reserve || disk.Stalled() != step.stalled {
				t.Errorf("step %d: raised by %d, reserve %t, stalled %t", i, n-first, reserve, disk.Stalled())
			}
		}
		broken.Store(true)
		written.Add(1)
		if err := <-ended; !errors.Is(err, syscall.EIO) {
			t.Errorf("after a failed fsync: %v", err)
		}
		must(t, d.Close())
		if failures.Load() != 1 {
			t.Error("a failed fsync was retried")
		}
	})
}
