package vfs_test

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestWrappersDelayAndCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var (
			limit   vfs.Cap
			slow    vfs.Slow
			freezer vfs.Freezer
			calls   []string
		)
		fsys := vfs.NewCounted(limit.Wrap(vfs.NewFail(vfs.NewFail(vfs.NewMem(), freezer.Hook), slow.Hook)), func(call, _ string) { calls = append(calls, call) })
		p, last := make([]byte, 100_000), time.Now()
		took := func(err error) (d time.Duration) { must(t, err); d, last = time.Since(last), time.Now(); return d }
		f := create(t, fsys, "f", p)
		v, err := fsys.Volume(".")
		limit.Set(100_000)
		slow.Set(time.Minute)
		expect.That(took(err), took(errOf(f.WriteAt(p, 0))), took(errOf(f.WriteVAt([][]byte{p, p}, 0))), took(f.Preallocate(500_000))).Is(t, "0s", "1s", "2s", "3s")
		for _, flush := range []func() error{f.Sync, v.Sync, func() error { return fsys.SyncDir(".") }} {
			freezer.Freeze()
			time.AfterFunc(time.Hour, freezer.Thaw)
			expect.That(took(flush()), took(flush()), freezer.Held()).Is(t, time.Hour, time.Minute, 0)
		}
		expect.That(slices.Compact(calls)).Is(t, []string{vfs.CallFile, vfs.CallVolume, vfs.CallDir})
	})
}

func wrapped(fsys vfs.FS) vfs.FS {
	return vfs.NewCounted(new(vfs.Cap).Wrap(vfs.NewFail(fsys, new(vfs.Slow).Hook)), func(_, _ string) {})
}

func TestLinks(t *testing.T) {
	for _, fsys := range []vfs.FS{wrapped(vfs.OS), wrapped(vfs.NewMem())} {
		dir := t.TempDir()
		a, b := dir+"/a", dir+"/b"
		expect.That(fsys.MkdirAll(dir), vfs.Link(fsys, a, b), create(t, fsys, a, []byte{1}).Close(), vfs.Link(fsys, a, b), vfs.Link(fsys, a, b), content(t, fsys, b)).
			Is(t, nil, fs.ErrNotExist, nil, nil, fs.ErrExist, "[1]")
		info, err := vfs.Lstat(fsys, dir)
		expect.That(err, info.Mode().IsDir()).Is(t, nil, true)
	}
	dir := t.TempDir()
	expect.That(vfs.Link(vfs.OS, dir, dir+"/d"), os.Symlink("none", dir+"/l"), errOf(vfs.Lstat(vfs.OS, dir+"/l"))).Is(t, errors.ErrUnsupported, nil, nil)
	expect.NoError(t, vfs.OS.MkdirAll(dir+"/.hidden"), vfs.OS.MkdirAll(dir+"/lost+found"))
	expect.That(vfs.OS.List(dir)).Is(t, "[l]", nil)
}

func TestOptionalFeatures(t *testing.T) {
	dir, mem := t.TempDir(), vfs.NewMem()
	counted := vfs.NewCounted(vfs.OS, func(_, _ string) {})
	f := create(t, counted, dir+"/f", nil)
	expect.NoError(t, errOf(f.(syscall.Conn).SyscallConn()), f.Close(), errOf(vfs.Total(counted, dir)), create(t, mem, "f", nil).Close())
	expect.That(errOf(vfs.Total(mem, ".")), errOf(vfs.OpenDirect(mem, "f"))).Is(t, errors.ErrUnsupported, vfs.ErrNoDirect)
}
