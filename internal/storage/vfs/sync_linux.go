package vfs

import "golang.org/x/sys/unix"

const syncCall = "fdatasync"

func syncData(fd int) error { return unix.Fdatasync(fd) }
