//go:build !race

package seglog

import (
	"os"

	"golang.org/x/sys/unix"
)

// mapMemory reserves zeroed memory that the garbage collector does not know of.
// It begins at a page.
func mapMemory(size int) []byte {
	buf, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE|unix.MAP_NORESERVE)
	if err != nil {
		return nil // where address space is limited the heap has to do
	}
	_ = unix.Madvise(buf, unix.MADV_HUGEPAGE) // some kernels have none
	return buf
}

func unmapMemory(buf []byte) {
	if err := unix.Munmap(buf); err != nil {
		panic(os.NewSyscallError("BUG: munmap", err))
	}
}
