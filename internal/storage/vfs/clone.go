package vfs

import "errors"

// MinClone is the smallest range that is ever worth cloning on a real disk. A clone costs writes to the
// file system's journal, and splits the file into more extents.
const MinClone = 128 << 10

// cloner is a File that can share blocks with another. It is apart from File, which other programs implement.
type cloner interface {
	smallestClone() int64
	cloneFrom(source cloner, from, to, bytes int64) error
	allocate(size int64) error
	shares(from, to int64) (bool, error)
}

// SmallestClone returns the size of the smallest range that is worth cloning from a file, or 0 if its file
// system is not one on which that can be relied on. CloneRange may still turn out to be unsupported.
func SmallestClone(f File) int64 {
	if c := clonerOf(f); c != nil {
		return c.smallestClone()
	}
	return 0
}

// CloneRange has bytes of target at the offset to share the blocks of source at from. All three numbers are
// multiples of PageSize. For target it is a write: it needs a Sync, and after an error the range holds anything.
// A later write to a shared block changes only that file, and needs free space.
//
// The error is errors.ErrUnsupported if these files can never share blocks. Nothing has changed then.
func CloneRange(target, source File, from, to, bytes int64) error {
	return through(target, OpWrite, func(c cloner) error { return c.cloneFrom(clonerOf(source), from, to, bytes) })
}

// Allocate is Preallocate without writing the zeros, for a file that has a SmallestClone. The first write to each
// block then costs its Sync a commit of the file system's journal.
func Allocate(f File, size int64) error {
	return through(f, OpPreallocate, func(c cloner) error { return c.allocate(size) })
}

// Shares reports whether a file shares a block of the range [from, to) with another. It is false if that is unknown.
func Shares(f File, from, to int64) bool {
	if SmallestClone(f) == 0 || from >= to {
		return false
	}
	shares, err := clonerOf(f).shares(from, to)
	return shares && err == nil
}

// clonerOf returns the file beneath this package's wrappers, or nil if that cannot clone.
func clonerOf(f File) cloner {
	switch f := f.(type) {
	case *countedFile:
		return clonerOf(f.File)
	case *failFile:
		return clonerOf(f.File)
	case cappedFile:
		return clonerOf(f.File)
	case cloner:
		return f
	}
	return nil
}

// through makes a call that changes a file, and lets its wrappers count it or fail it. It writes no data, so a
// Cap does not apply.
func through(f File, op Op, call func(cloner) error) error {
	switch f := f.(type) {
	case *countedFile:
		return f.c.run(func() error { return through(f.File, op, call) })
	case *failFile:
		if err := f.fail.check(op, f.Name()); err != nil {
			return err
		}
		return through(f.File, op, call)
	case cappedFile:
		return through(f.File, op, call)
	case cloner:
		return call(f)
	}
	return errors.ErrUnsupported
}
