package objstore

import (
	"bytes"
	"context"
	"crypto/md5"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testdisk"
	"github.com/raftsman/raftsman/internal/testkit/testseed"
)

// TestDirCrashes loses power at each step of an upload.
func TestDirCrashes(t *testing.T) {
	const name = "cluster/topic/0/a"
	ctx, data := t.Context(), random(2000)
	for seed := range testseed.Each(t, 400) {
		disk := vfs.NewMem()
		s := Dir(disk, "/mnt/store")
		disk.ArmCrash(1 + int64(seed/2%10))
		written := s.Upload(ctx, name, section(data), md5.Sum(data))
		disk.Crash(rand.New(rand.NewPCG(seed, 0)))
		got, err := s.Get(ctx, name, 2000)
		if written != nil && errors.Is(err, fs.ErrNotExist) {
			wantList(t, s, "cluster/")
		} else if !bytes.Equal(got, data) {
			t.Fatalf("seed %d: upload: %v; read %d bytes: %v", seed, written, len(got), err)
		}
		if err == nil || seed%2 == 0 {
			noError(t, s.Delete(ctx, name))
		} else {
			noError(t, DeleteUnfinished(ctx, s, "cluster/topic/"))
			_, err := disk.Stat("/mnt/store/cluster/topic")
			wantError(t, err, fs.ErrNotExist)
		}
		if disk.Crash(nil); disk.Used() > 0 {
			t.Fatalf("seed %d: %d bytes are left", seed, disk.Used())
		}
	}
}

func TestDirTemporaryFilesAndLinks(t *testing.T) {
	root := t.TempDir()
	s := Dir(vfs.OS, root)
	for _, name := range []string{"d/new.tmp/x.tmp", "d/old.tmp"} {
		path := filepath.Join(root, name)
		noError(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)))
	}
	wantList(t, s, "d/")
	var objects []string
	noError(t, ListUnfinished(t.Context(), s, "d/", func(_, object string, _ fs.FileInfo) { objects = append(objects, object) }))
	if !slices.Equal(objects, []string{"d/new", "d/old"}) {
		t.Errorf("unfinished: %q", objects)
	}
	for _, name := range objects {
		noError(t, s.Put(t.Context(), name, nil))
	}
	noError(t, os.Symlink(".", filepath.Join(root, "d/link")))
	wantList(t, s, "d/", "d/link 1", "d/new 0", "d/old 0")
}

// hungFS blocks the first operation of each of a store's calls.
type hungFS struct {
	vfs.FS
	entered atomic.Int32
	resume  chan struct{}
}

func (h *hungFS) hang() vfs.FS {
	h.entered.Add(1)
	<-h.resume
	return h.FS
}

func (h *hungFS) Stat(name string) (fs.FileInfo, error) { return h.hang().Stat(name) }
func (h *hungFS) Open(name string) (vfs.File, error)    { return h.hang().Open(name) }
func (h *hungFS) RemoveAll(name string) error           { return h.hang().RemoveAll(name) }

func TestDirHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &hungFS{FS: vfs.NewMem(), resume: make(chan struct{})}
		s := Dir(disk, "/store")
		for i := range 10 * maxCalls {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			all := calls(ctx, s)
			wantError(t, all[i%len(all)](), context.DeadlineExceeded)
			cancel()
		}
		if n := disk.entered.Load(); n > 2*maxCalls {
			t.Errorf("%d goroutines hang", n)
		}
		close(disk.resume)
		synctest.Wait()
		wantList(t, s, "a/")
		for _, call := range calls(t.Context(), s) {
			noError(t, call())
		}
	})
}

func TestDirWithFailures(t *testing.T) {
	testdisk.Sweep(t, func(t *testing.T, d *testdisk.Disk) {
		s, ctx, data := Dir(d, "/x/store"), t.Context(), []byte("data")
		noError(t, s.Put(ctx, "old/b/c", data))
		noError(t, vfs.WriteFileAtomic(d, "/x/store/old/d.tmp", nil))
		if d.Try(t, `^remove .*/([a-c]\.tmp|b)$`, func() error {
			return errors.Join(s.Put(ctx, "new/a", data), s.Upload(ctx, "new/b", section(data), md5.Sum(data)), s.ReadRange(ctx, "old/b/c", make([]byte, 1), 0),
				DeleteUnfinished(ctx, s, "old/"), s.Delete(ctx, "old/b/c"))
		}) {
			d.Mem.Crash(nil)
			wantObject(t, s, "new/a", data)
			wantObject(t, s, "new/b", data)
			wantList(t, s, "old/")
		}
		noError(t, ListUnfinished(ctx, s, "new/", func(name, _ string, _ fs.FileInfo) { t.Errorf("%s is left", name) }))
	})
}

func TestDirToleratesConcurrentRemovals(t *testing.T) {
	d := testdisk.New()
	s := Dir(d, "/store")
	for cause, tries := range map[error]int{nil: 1, fs.ErrExist: createTries, fs.ErrNotExist: 3 * createTries} {
		d.Break("^create", cause)
		expect.That(s.Put(t.Context(), "a/b", nil), d.Count("^create")).Is(t, cause, tries)
	}
	d.Break("^list", fs.ErrNotExist)
	wantList(t, s, "a/")
}

func TestListSkipsOnlyUnreadableTemporaries(t *testing.T) {
	list := func(unreadable string) (names []string, err error) {
		mem := vfs.NewMem()
		s := Dir(vfs.NewFail(mem, func(op vfs.Op, name string) error {
			if op == vfs.OpList && name == unreadable {
				return fs.ErrPermission
			}
			return nil
		}), "/store")
		expect.NoError(t, mem.MkdirAll(unreadable), s.Put(t.Context(), "locks/b", []byte("b")))
		err = s.List(t.Context(), "locks/", func(name string, _ int64) error { names = append(names, name); return nil })
		return names, err
	}
	expect.That(list("/store/locks/a.tmp")).Is(t, []string{"locks/b"}, nil)
	expect.That(list("/store/locks/a")).Is(t, expect.Any, fs.ErrPermission)
}
