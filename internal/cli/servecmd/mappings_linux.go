package servecmd

import (
	"errors"
	"runtime/debug"
	"slices"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// roomyHeap is the least limit of the heap that leaves room for the whole program to be resident.
const roomyHeap = 1 << 30

// mappings returns the process's ranges of addresses, or none if /proc does not show them.
func mappings() []*procfs.ProcMap {
	self, err := procfs.Self()
	if err != nil {
		return nil
	}
	all, _ := self.ProcMaps() // nil after an error
	return all
}

// mappingStart returns where the mapping with an address begins, or that address if this is unknown.
func mappingStart(at uintptr) uintptr {
	for _, m := range mappings() {
		if m.StartAddr <= at && at < m.EndAddr {
			return m.StartAddr
		}
	}
	return at
}

// programPages returns the address of each huge page that the program's code or constants fill. A request
// passes through hundreds of their small pages, and at ordinary load most have left the TLB before the next.
func programPages() (pages []uintptr) {
	all := mappings()
	code := slices.IndexFunc(all, func(m *procfs.ProcMap) bool { return m.Perms.Execute && m.Inode != 0 })
	if code < 0 {
		return nil
	}
	for _, m := range all {
		if m.Pathname != all[code].Pathname || m.Perms.Write {
			continue
		}
		for at := roundUpToHugePage(m.StartAddr); at+hugePage <= m.EndAddr; at += hugePage {
			pages = append(pages, at)
		}
	}
	return pages
}

// collapseProgram makes huge pages where the kernel and the file system can, and returns those to try again.
// They stay in the page cache, but with all their unused code, so a process with little memory does without.
func collapseProgram(pages []uintptr) (again []uintptr) {
	if heapLimit := debug.SetMemoryLimit(-1); heapLimit < roomyHeap {
		return nil
	}
	return slices.DeleteFunc(pages, func(at uintptr) bool {
		return !errors.Is(advise(at, hugePage, unix.MADV_COLLAPSE), unix.EAGAIN)
	})
}
