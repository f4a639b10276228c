package vfs

import (
	"io/fs"
	"sync/atomic"
)

// pending counts the calls that have not returned, in two generations. A call costs two atomic additions.
type pending struct {
	current     atomic.Uint32
	generations [2]generation
}

type generation struct{ calls atomic.Int64 }

func (p *pending) begin() *generation {
	g := &p.generations[p.current.Load()]
	g.calls.Add(1)
	return g
}

func (g *generation) end() { g.calls.Add(-1) }

// Waiting reports whether a call is still running that had begun when Waiting last returned false. One
// goroutine calls it regularly.
func (p *pending) Waiting() bool {
	earlier := 1 - p.current.Load()
	if p.generations[earlier].calls.Load() > 0 {
		return true
	}
	p.current.Store(earlier)
	return false
}

// Remove implements FS.
func (c *Counted) Remove(name string) error {
	return c.run(func() error { return c.FS.Remove(name) })
}

// RemoveAll implements FS. A tree is not counted, because a sound disk can take minutes for it.
func (c *Counted) RemoveAll(name string) error {
	remove := func() error { return c.FS.RemoveAll(name) }
	if info, err := c.Stat(name); err == nil && info.IsDir() {
		return c.retry(LacksResources, remove)
	}
	return c.run(remove)
}

// Rename implements FS.
func (c *Counted) Rename(oldName, newName string) error {
	return c.run(func() error { return c.FS.Rename(oldName, newName) })
}

// MkdirAll implements FS.
func (c *Counted) MkdirAll(name string) error {
	return c.run(func() error { return c.FS.MkdirAll(name) })
}

// List implements FS.
func (c *Counted) List(dir string) ([]string, error) {
	return result(c, func() ([]string, error) { return c.FS.List(dir) })
}

// Stat implements FS.
func (c *Counted) Stat(name string) (fs.FileInfo, error) {
	return result(c, func() (fs.FileInfo, error) { return c.FS.Stat(name) })
}

// Free implements FS.
func (c *Counted) Free(dir string) (uint64, error) {
	return result(c, func() (uint64, error) { return c.FS.Free(dir) })
}

func (f *countedFile) ReadAt(p []byte, off int64) (int, error) {
	return result(f.c, func() (int, error) { return f.File.ReadAt(p, off) })
}

func (f *countedFile) WriteAt(p []byte, off int64) (int, error) {
	return result(f.c, func() (int, error) { return f.File.WriteAt(p, off) })
}

func (f *countedFile) WriteVAt(bufs [][]byte, off int64) (int64, error) {
	return result(f.c, func() (int64, error) { return f.File.WriteVAt(bufs, off) })
}

func (f *countedFile) Truncate(size int64) error {
	return f.c.run(func() error { return f.File.Truncate(size) })
}

func (f *countedFile) Preallocate(size int64) error {
	return f.c.run(func() error { return f.File.Preallocate(size) })
}

func (f *countedFile) Size() (int64, error) {
	return result(f.c, func() (int64, error) { return f.File.Size() })
}

func (f *countedFile) Close() error {
	defer f.c.begin().end()
	return f.File.Close()
}
