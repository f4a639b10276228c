package vfs

import (
	"errors"
	"fmt"
	"io/fs"
	"unsafe"

	"golang.org/x/sys/unix"
)

// smallestClone trusts only XFS, on which cloning is tested with power cuts and full disks.
func (f *osFile) smallestClone() int64 {
	var st unix.Statfs_t
	if unix.Fstatfs(int(f.Fd()), &st) != nil || st.Type != unix.XFS_SUPER_MAGIC || st.Bsize > PageSize {
		return 0
	}
	return MinClone
}

func (f *osFile) cloneFrom(source cloner, from, to, bytes int64) error {
	other, ok := source.(*osFile)
	if !ok {
		return errors.ErrUnsupported
	}
	f.uncached.forget()
	err := unix.IoctlFileCloneRange(int(f.Fd()), &unix.FileCloneRange{
		Src_fd: int64(other.Fd()), Src_offset: uint64(from), Src_length: uint64(bytes), Dest_offset: uint64(to),
	})
	if errors.Is(err, unix.EXDEV) || errors.Is(err, unix.ENOTTY) || errors.Is(err, unix.EPERM) { // EOPNOTSUPP is ErrUnsupported itself
		err = fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
	}
	return f.failed("clone", err)
}

func (f *osFile) allocate(size int64) error {
	for {
		if err := unix.Fallocate(int(f.Fd()), 0, 0, size); !errors.Is(err, unix.EINTR) {
			return f.failed("fallocate", err)
		}
	}
}

// From linux/fiemap.h.
const (
	iocFiemap    = 0xc020660b
	extentShared = 0x2000
)

type fiemap struct {
	start, length           uint64
	flags, mapped, count, _ uint32
	extents                 [64]fiemapExtent
}

type fiemapExtent struct {
	logical, physical, length uint64
	_                         [2]uint64
	flags                     uint32
	_                         [3]uint32
}

func (f *osFile) shares(from, to int64) (bool, error) {
	for from < to {
		m := &fiemap{start: uint64(from), length: uint64(to - from)}
		m.count = uint32(len(m.extents))
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), iocFiemap, uintptr(unsafe.Pointer(m))); errno != 0 {
			return false, f.failed("fiemap", errno)
		}
		if m.mapped == 0 {
			break
		}
		for _, e := range m.extents[:m.mapped] {
			if e.flags&extentShared != 0 {
				return true, nil
			}
			from = int64(e.logical + e.length)
		}
	}
	return false, nil
}

// failed names the call and the file in an error, unless that is nil.
func (f *osFile) failed(call string, err error) error {
	if err == nil {
		return nil
	}
	return asFull(&fs.PathError{Op: call, Path: f.Name(), Err: err})
}
