package vfs

import "golang.org/x/sys/unix"

// AdviseSequential doubles the kernel's read-ahead for f. It is a hint, so it reports no error.
func AdviseSequential(f File) {
	_ = withDescriptor(f, func(fd uintptr) error { return unix.Fadvise(int(fd), 0, 0, unix.FADV_SEQUENTIAL) })
}
