package vfs

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// linker is an FS with hard links. It is apart from FS, which other programs implement.
type linker interface {
	Link(oldName, newName string) error
}

// Link gives a file a second name, which must be free. The error is errors.ErrUnsupported
// where the file system has no hard links.
func Link(fsys FS, oldName, newName string) error {
	if l, ok := fsys.(linker); ok {
		return l.Link(oldName, newName)
	}
	return errors.ErrUnsupported
}

func (osFS) Link(oldName, newName string) error {
	err := os.Link(oldName, newName)
	if errors.Is(err, syscall.EPERM) || errors.Is(err, syscall.EXDEV) {
		return errors.Join(errors.ErrUnsupported, err)
	}
	return asFull(err)
}

func (f cappedFS) Link(oldName, newName string) error { return Link(f.FS, oldName, newName) }

// Link implements the function Link.
func (c *Counted) Link(oldName, newName string) error {
	return c.run(func() error { return Link(c.FS, oldName, newName) })
}

// Link implements the function Link. The hook sees the creation of newName.
func (f *Fail) Link(oldName, newName string) error {
	if err := f.check(OpCreate, newName); err != nil {
		return err
	}
	return Link(f.base, oldName, newName)
}

// Link implements the function Link. Used counts the file once, until its last name is removed.
func (m *Mem) Link(oldName, newName string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, _, node, err := m.lookup("link", oldName)
	if err != nil {
		return err
	}
	inode, ok := node.(*memInode)
	if !ok {
		return &fs.PathError{Op: "link", Path: oldName, Err: fs.ErrNotExist}
	}
	dir, base, taken, err := m.lookup("link", newName)
	if err != nil {
		return err
	}
	if taken != nil {
		return &fs.PathError{Op: "link", Path: newName, Err: fs.ErrExist}
	}
	inode.links++
	dir.change(memChange{name: base, node: node})
	return nil
}
