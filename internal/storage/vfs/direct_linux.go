package vfs

import (
	"errors"
	"syscall"

	"golang.org/x/sys/unix"
)

func makeDirect(f File) error {
	return withDescriptor(f, func(fd uintptr) error {
		flags, err := unix.FcntlInt(fd, unix.F_GETFL, 0)
		if err == nil {
			_, err = unix.FcntlInt(fd, unix.F_SETFL, flags|unix.O_DIRECT)
		}
		return err
	})
}

func readVAt(f File, bufs [][]byte, off int64) (n int, err error) {
	err = withDescriptor(f, func(fd uintptr) (err error) {
		n, err = unix.Preadv(int(fd), bufs, off)
		return err
	})
	return n, err
}

func withDescriptor(f File, call func(fd uintptr) error) error {
	conn, ok := f.(syscall.Conn)
	if !ok {
		return errors.ErrUnsupported
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	var failure error
	err = raw.Control(func(fd uintptr) { failure = call(fd) })
	return errors.Join(err, failure)
}
