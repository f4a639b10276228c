package vfs_test

import (
	"bytes"
	"errors"
	"slices"
	"syscall"
	"testing"

	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestCloneInMemory(t *testing.T) {
	const page = vfs.PageSize
	m := vfs.NewMem()
	fsys := wrapped(m)
	data := slices.Concat(bytes.Repeat([]byte{1}, page), bytes.Repeat([]byte{2}, 2*page))
	source, target := create(t, fsys, "source", data), create(t, fsys, "target", nil)
	expect.That(vfs.SmallestClone(source), vfs.CloneRange(target, source, page, 0, page)).Is(t, 0, errors.ErrUnsupported)

	m.SetSmallestClone(page)
	m.SetCapacity(3 * page)
	expect.NoError(t, source.Sync(), m.SyncDir("."))
	expect.That(vfs.CloneRange(target, source, 1, 0, page), vfs.CloneRange(target, source, page, 0, 2*page)).Is(t, syscall.EINVAL, nil)
	expect.That(bytes.Equal(content(t, fsys, "target"), data[page:]), m.Used()).Is(t, true, 3*page)
	expect.That(vfs.Shares(source, 0, page), vfs.Shares(source, 0, page+1), vfs.Shares(target, 0, 1)).Is(t, false, true, true)
	expect.That(errOf(source.WriteAt([]byte{3}, 0)), errOf(source.WriteAt([]byte{3}, page))).Is(t, nil, syscall.ENOSPC)
	expect.That(len(content(t, m.Image(nil), "target"))).Is(t, 0)

	expect.NoError(t, target.Sync())
	expect.That(m.Image(nil).Used()).Is(t, 3*page)
	expect.That(fsys.Remove("source"), m.Used(), vfs.Shares(target, 0, page)).Is(t, nil, 2*page, false)
}

// The directory for temporary files may be on any file system.
func TestCloneOnDisk(t *testing.T) {
	const page = vfs.PageSize
	fsys, dir := wrapped(vfs.OS), t.TempDir()
	data := bytes.Repeat([]byte("12345678"), page)
	source, target := create(t, fsys, dir+"/source", data), create(t, fsys, dir+"/target", nil)
	defer source.Close()
	defer target.Close()
	err := vfs.CloneRange(target, source, page, 0, 2*page)
	if errors.Is(err, errors.ErrUnsupported) {
		expect.That(len(content(t, fsys, dir+"/target")), vfs.Shares(source, 0, 8*page)).Is(t, 0, false)
		return
	}
	expect.That(err, bytes.Equal(content(t, fsys, dir+"/target"), data[:2*page])).Is(t, nil, true)
	expect.That(vfs.Shares(source, 0, page), vfs.Shares(source, 0, 8*page)).Is(t, false, vfs.SmallestClone(source) > 0)
}
