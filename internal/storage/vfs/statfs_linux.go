package vfs

import (
	"cmp"

	"golang.org/x/sys/unix"
)

// blockSize is the unit of a file system's block counts. Bsize is its preferred size of a
// transfer, which on network file systems is many times that.
func blockSize(st *unix.Statfs_t) uint64 { return cmp.Or(uint64(st.Frsize), uint64(st.Bsize)) }
