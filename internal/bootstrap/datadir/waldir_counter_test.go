package datadir

import (
	"context"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// wantRevertRefused checks that neither directory of current may have the counter that it has in old.
func wantRevertRefused(t *testing.T, current, old *vfs.Mem) {
	t.Helper()
	for _, dir := range []string{"/data", "/a"} {
		mem := current.Image(nil)
		n, _ := readCounter(old, dir)
		must(t, vfs.WriteFileAtomic(mem, vfs.Join(dir, counterFile), encodeCounter(n)))
		if err := runNode(mem, "/data", "/a", 1, 1, nil); err == nil || !strings.Contains(err.Error(), dir+" is an older copy") {
			t.Errorf("with an old %s: %v", dir, err)
		}
	}
}

func TestStartWriteAndStopEachOutdateCopies(t *testing.T) {
	mem := vfs.NewMem()
	must(t, runNode(mem, "/data", "/a", 0, 1, nil))
	stopped := mem.Image(nil)
	var started, written *vfs.Mem
	synctest.Test(t, func(t *testing.T) {
		d, err := Open(mem, "/data", "wal")
		must(t, err)
		must(t, d.UseWALDir("/a"), d.Initialized("wal"))
		started = mem.Image(nil)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		must(t, NewDisk(d).Run(ctx, func() uint64 { return 1 }))
		written = mem.Image(nil)
		must(t, d.Close())
	})
	t.Run("start", func(t *testing.T) { wantRevertRefused(t, started, stopped) })
	t.Run("one write", func(t *testing.T) { wantRevertRefused(t, written, started) })
	t.Run("stop", func(t *testing.T) { wantRevertRefused(t, mem, written) })
}

// A copy-on-write file system needs space to overwrite a counter.
func TestCounterOnAFullDiskRefusesNoStart(t *testing.T) {
	for _, dir := range []string{"/data", "/a"} {
		mem := vfs.NewMem()
		full := vfs.NewFail(mem, func(op vfs.Op, name string) error {
			if op == vfs.OpWrite && name == vfs.Join(dir, counterFile) {
				return syscall.ENOSPC
			}
			return nil
		})
		for i, fsys := range []vfs.FS{mem, full, full, mem} {
			must(t, runNode(fsys, "/data", "/a", uint64(i), uint64(i+1), nil))
		}
	}
}
