package vfs

import (
	"errors"
	"io/fs"
	"slices"
	"syscall"
	"time"
)

// memClone is a range that two files of a Mem share. Each holds its own copy of the bytes, but they take space once.
type memClone struct {
	source, target  *memInode
	from, to, bytes int64
}

// covers reports whether the clone has a part of a file's range [from, to).
func (c memClone) covers(n *memInode, from, to int64) bool {
	inSource := n == c.source && from < c.from+c.bytes && c.from < to
	inTarget := n == c.target && from < c.to+c.bytes && c.to < to
	return inSource || inTarget
}

// gone reports whether one of the files no longer has the range.
func (c memClone) gone() bool {
	removed := c.source.links <= 0 || c.target.links <= 0
	return removed || c.source.size() < c.from+c.bytes || c.target.size() < c.to+c.bytes
}

// SetSmallestClone lets files share blocks, with the given result of SmallestClone. With 0, the default, they cannot.
func (m *Mem) SetSmallestClone(bytes int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.smallestClone = bytes
}

// Cloned returns how many bytes have been cloned so far.
func (m *Mem) Cloned() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.cloned
}

// takenLocked is the sum of all file lengths, with shared ranges counted once.
func (m *Mem) takenLocked() int64 {
	m.clones = slices.DeleteFunc(m.clones, memClone.gone)
	taken := m.used
	for _, c := range m.clones {
		taken -= c.bytes
	}
	return taken
}

// unshareLocked gives a file its own copy of each clone that a write to [from, to) touches. That needs space.
func (m *Mem) unshareLocked(n *memInode, from, to int64) error {
	touched := func(c memClone) bool { return c.covers(n, from, to) }
	taken := m.takenLocked()
	var needed int64
	for _, c := range m.clones {
		if touched(c) {
			needed += c.bytes
		}
	}
	if needed > 0 && m.capacity > 0 && taken+needed > m.capacity {
		m.refused++
		return syscall.ENOSPC
	}
	m.clones = slices.DeleteFunc(m.clones, touched)
	return nil
}

// keepClonesLocked takes over the clones whose files are among those that a crash has left.
func (m *Mem) keepClonesLocked(left map[*memInode]bool) {
	m.clones = slices.DeleteFunc(m.clones, func(c memClone) bool { return !left[c.source] || !left[c.target] || c.gone() })
}

// copyClones returns the clones between the copies of files.
func copyClones(clones []memClone, copies map[memNode]memNode) (copied []memClone) {
	for _, c := range clones {
		c.source, _ = copies[c.source].(*memInode)
		c.target, _ = copies[c.target].(*memInode)
		copied = append(copied, c)
	}
	return copied
}

func (f *memFile) smallestClone() int64 {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	return f.m.smallestClone
}

func (f *memFile) cloneFrom(source cloner, from, to, bytes int64) error {
	m := f.m
	m.mu.Lock()
	defer m.mu.Unlock()
	other, ok := source.(*memFile)
	if !ok || other.m != m || m.smallestClone == 0 {
		return errors.ErrUnsupported
	}
	if err := errors.Join(f.writable("clone"), other.usable("clone")); err != nil {
		return err
	}
	if (from|to|bytes)%PageSize != 0 || from+bytes > other.inode.size() {
		return &fs.PathError{Op: "clone", Path: f.name, Err: syscall.EINVAL}
	}
	n := f.inode
	m.clones = slices.DeleteFunc(m.clones, func(c memClone) bool { return c.gone() || c.covers(n, to, to+bytes) })
	if grow := to + bytes - n.size(); grow > 0 {
		m.used += grow
		n.resize(to + bytes)
	}
	n.touch(to, to+bytes)
	copy(n.data[to:to+bytes], other.inode.data[from:])
	n.modified = time.Now()
	m.clones = append(m.clones, memClone{source: other.inode, target: n, from: from, to: to, bytes: bytes})
	m.cloned += bytes
	if err := m.opLocked(); err != nil {
		return &fs.PathError{Op: "clone", Path: f.name, Err: err}
	}
	return nil
}

func (f *memFile) allocate(size int64) error { return f.Preallocate(size) }

func (f *memFile) shares(from, to int64) (bool, error) {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	shared := func(c memClone) bool { return !c.gone() && c.covers(f.inode, from, to) }
	return slices.ContainsFunc(f.m.clones, shared), f.usable("fiemap")
}
