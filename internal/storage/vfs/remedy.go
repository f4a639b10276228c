package vfs

import (
	"errors"
	"io/fs"
	"syscall"
)

var remedies = []struct {
	cause  error
	remedy string
}{
	{syscall.EMFILE, "the process is out of file descriptors: raise its limit of open files (LimitNOFILE= of a systemd unit, ulimit -n)"},
	{syscall.ENFILE, "the machine is out of file descriptors: raise fs.file-max, or stop the program that holds them"},
	{syscall.ENOMEM, "the kernel is out of memory: give the machine or container more, or stop other programs"},
	{syscall.EDQUOT, "the disk quota is used up: raise it, or free space"},
	{syscall.ENOSPC, "the volume is full: grow it, or free space"},
	{syscall.EFBIG, "a file has reached its size limit: raise that (LimitFSIZE= of a systemd unit, ulimit -f)"},
	{syscall.EROFS, "the file system is read-only: mount it writable, unless the kernel log (dmesg) shows that errors made it so"},
	{fs.ErrPermission, "access is denied: correct the owner and permissions of that file and its directory"},
}

// Remedy returns the cause of an error and what to do about it, or "" if the disk may be at fault.
func Remedy(err error) string {
	for _, r := range remedies {
		if errors.Is(err, r.cause) {
			return r.remedy
		}
	}
	return ""
}
