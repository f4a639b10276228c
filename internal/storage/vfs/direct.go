package vfs

import (
	"errors"
	"fmt"
	"syscall"
	"unsafe"
)

// PageSize is what direct I/O wants addresses, offsets and lengths to be multiples of.
const PageSize = 4096

// ErrNoDirect says that a file can't be written around the page cache.
var ErrNoDirect = errors.New("no direct writes")

// AlignedBuffer returns memory of the heap that begins at a page.
func AlignedBuffer(size int) []byte {
	// The runtime aligns objects of this size to pages, but promises nothing.
	raw := make([]byte, size+PageSize)
	skip := int(-uintptr(unsafe.Pointer(unsafe.SliceData(raw))) & (PageSize - 1))
	return raw[skip : skip+size : skip+size]
}

// OpenDirect opens an existing file for writes around the page cache (O_DIRECT): of whole
// pages, from memory that begins at one. They need a Sync as all others. It fails with
// ErrNoDirect unless the file is the operating system's, on a file system that has them.
func OpenDirect(fsys FS, name string) (File, error) {
	f, err := fsys.OpenWrite(name)
	if err != nil {
		return nil, err
	}
	if err := makeDirect(f); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w: %w", name, ErrNoDirect, err), f.Close())
	}
	return f, nil
}

// RefusesDirect says that the file system has refused a direct write, not that the write
// has failed: some take O_DIRECT, but not in pages of this size.
func RefusesDirect(err error) bool { return errors.Is(err, syscall.EINVAL) }

// ReadDirect reads whole pages of a file around the page cache, into buffers that begin at a page. It may
// return fewer bytes without an error.
func ReadDirect(fsys FS, name string, bufs [][]byte, off int64) (int, error) {
	f, err := fsys.Open(name)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	if err := makeDirect(f); err != nil {
		return 0, err
	}
	if counted, ok := f.(*countedFile); ok { // the call bypasses it
		defer counted.c.begin().end()
	}
	return readVAt(f, bufs, off)
}
