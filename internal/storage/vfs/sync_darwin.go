package vfs

import "golang.org/x/sys/unix"

const syncCall = "fcntl F_FULLFSYNC"

// syncData flushes the drive's cache too, which fsync on macOS does not.
func syncData(fd int) error {
	_, err := unix.FcntlInt(uintptr(fd), unix.F_FULLFSYNC, 0)
	return err
}
