package vfs_test

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testdisk"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// Random operations have the same results in memory as on the real disk. A power loss after a sync of
// the volume changes nothing.
func TestMemAgreesWithOS(t *testing.T) {
	r, root, mem := rand.New(rand.NewPCG(testseed.For(t), 1)), t.TempDir(), vfs.NewMem()
	must(t, mem.MkdirAll(root))
	for step := range 3000 {
		path := func() string { return vfs.Join(root, fmt.Sprint("d", r.IntN(2)), fmt.Sprint(r.IntN(2))) }
		name, other, op, at, n := path(), path(), r.IntN(16), int64(r.IntN(6)*256), r.IntN(3)*256
		dir := filepath.Dir(name)
		do := func(fsys vfs.FS) (any, error) {
			switch op {
			case 0, 1:
				return nil, fsys.MkdirAll(dir)
			case 2:
				return nil, fsys.Remove([]string{name, dir}[step%2])
			case 3:
				return nil, fsys.RemoveAll([]string{name, dir}[step%2])
			case 4:
				return nil, fsys.Rename(name, other)
			case 5:
				return fsys.List(dir)
			case 6:
				return nil, fsys.SyncDir(dir)
			case 7:
				return vfs.ReadFile(fsys, name, 1024)
			}
			f, err := []func(string) (vfs.File, error){fsys.Create, fsys.OpenWrite, fsys.OpenWrite}[step%3](name)
			if err != nil {
				return nil, err
			}
			defer f.Close()
			p := bytes.Repeat([]byte{byte(step)}, n)
			switch op {
			case 8:
				return nil, f.Truncate(at - 256)
			case 9:
				return nil, f.Preallocate(at)
			case 10, 11, 12:
				return f.WriteVAt([][]byte{p, bytes.Repeat([]byte{1}, 256)}, at)
			}
			got, err := f.ReadAt(p, at-256)
			return crc32.ChecksumIEEE(p[:got]), err
		}
		result := func(v any, err error) []any {
			return []any{step, op, v, err == nil, err == io.EOF, errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrExist)}
		}
		expect.That(result(do(mem))...).Is(t, result(do(vfs.OS))...)
		if used := mem.Used(); step%20 == 0 {
			v, err := mem.Volume(root)
			expect.NoError(t, err, v.Sync())
			expect.That(mem.Image(nil).Used()).Is(t, used)
			mem.Crash(r)
		}
	}
}

func TestMemRefusals(t *testing.T) {
	mem := vfs.NewMem()
	f := create(t, mem, "f", []byte("abc"))
	reader, _ := mem.Open("f")
	v, _ := mem.Volume(".")
	lock, _ := mem.Lock("lock")
	expect.That(reader.Truncate(0), reader.Close(), reader.Close(), reader.Sync()).Is(t, fs.ErrPermission, nil, fs.ErrClosed, fs.ErrClosed)
	expect.That(mem.Remove("/"), mem.RemoveAll("/"), mem.Rename("/", "g"), mem.Rename("f", "/"), mem.MkdirAll(".")).Is(t, fs.ErrNotExist, fs.ErrInvalid, fs.ErrNotExist, fs.ErrInvalid, nil)
	expect.That(mem.List("/")).Is(t, "[f]", nil)
	expect.That(mem.Free(".")).Is(t, 1<<40, nil)
	expect.That(errOf(vfs.ReadFile(mem, "f", 3)), errOf(vfs.ReadFile(mem, "f", 2)), mem.Link("f", "g"), mem.Used()).Is(t, nil, expect.Error, nil, 3)
	mem.SetCapacity(1)
	expect.That(f.Truncate(3), f.Truncate(2), f.Truncate(3)).Is(t, nil, nil, syscall.ENOSPC)
	mem.ArmCrash(1)
	for i, err := range []error{f.Sync(), v.Sync(), errOf(f.Size()), mem.MkdirAll("d"), mem.RemoveAll("d"), errOf(mem.Lock("l")), errOf(mem.Free(".")), errOf(mem.Volume("."))} {
		expect.That(i, err).Is(t, i, vfs.ErrCrashed)
	}
	mem.Crash(nil)
	expect.That(v.Sync(), mem.Used(), errOf(mem.Lock("lock")), lock.Close(), errOf(mem.Lock("lock"))).Is(t, vfs.ErrCrashed, 0, nil, nil, vfs.ErrLocked)
}

func errOf[T any](_ T, err error) error { return err }

func TestCrashKeepsAPrefixOfDirectoryChanges(t *testing.T) {
	mem, r, seen := vfs.NewMem(), rand.New(rand.NewPCG(testseed.For(t), 1)), map[string]bool{}
	expect.NoError(t, mem.MkdirAll("a"), mem.Rename("a", "b"), mem.MkdirAll("c"))
	for range 200 {
		names, _ := mem.Image(r).List(".")
		seen[strings.Join(names, "")] = true
	}
	expect.That(slices.Sorted(maps.Keys(seen))).Is(t, []string{"", "a", "b", "bc"})
}

func TestCrashUndoesTruncation(t *testing.T) {
	mem, data := vfs.NewMem(), bytes.Repeat([]byte{1}, 1200)
	f := create(t, mem, "f", data)
	expect.NoError(t, f.Sync(), mem.SyncDir("."), f.Truncate(600), errOf(f.WriteAt([]byte{2}, 700)), errOf(f.WriteAt([]byte{3}, 2000)))
	mem.Crash(nil)
	expect.That(content(t, mem, "f")).Is(t, data)
}

func TestAtomicWriteWithFailures(t *testing.T) {
	testdisk.Sweep(t, func(t *testing.T, d *testdisk.Disk) {
		if d.Try(t, "", func() error {
			return errors.Join(d.MkdirAll("a/b"), vfs.SyncParents(d, "a/b"), vfs.WriteFileAtomic(d, "a/b/f", []byte{1}), errOf(vfs.ReadSealed(d, "a/b/f", 1)))
		}) {
			expect.That(content(t, d.Mem.Image(nil), "a/b/f")).Is(t, "[1]")
		}
		for _, harmless := range []error{fs.ErrPermission, errors.ErrUnsupported, syscall.EINVAL} {
			d.Break("^syncdir", harmless)
			must(t, vfs.SyncParents(d, "a/b"))
		}
	})
}
