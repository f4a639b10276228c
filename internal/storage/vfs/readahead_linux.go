package vfs

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// AdviseSequential doubles the kernel's read-ahead for f. It is a hint, so it reports no error.
func AdviseSequential(f File) {
	if conn, ok := f.(syscall.Conn); ok {
		if raw, err := conn.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { _ = unix.Fadvise(int(fd), 0, 0, unix.FADV_SEQUENTIAL) })
		}
	}
}
