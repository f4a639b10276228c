package servecmd

import (
	"bytes"
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// hugeHeap is how much of the heap lies in huge pages: as much as a busy node
	// needs for requests and entries, which are garbage soon.
	hugeHeap = 512 << 20
	hugePage = 2 << 20

	// A process is busy after two intervals in a row in which it has allocated busyBytes. Only then are
	// huge pages made: a process that does little gains nothing by them, and shall give its memory back.
	busyInterval = 2 * time.Second
	busyBytes    = 2 << 20
)

// useHugePages has the kernel back the program and the beginning of the heap by huge pages, which
// the runtime does not ask for. It has to come before that memory is in use. On a
// virtual machine, the page faults of a heap in small pages cost a busy node more
// than everything else it does (docs/adr/0025).
func useHugePages(ctx context.Context) {
	heap, size := adviseHeap()
	if hugePagesAllowed() {
		go keepHugePages(ctx, heap, size)
	}
}

// adviseHeap requests huge pages for the beginning of the heap, and returns that range. It is empty after a failure.
func adviseHeap() (from, size uintptr) {
	if mode, err := os.ReadFile("/proc/sys/vm/overcommit_memory"); err != nil || bytes.HasPrefix(mode, []byte("2")) {
		return 0, 0 // addresses would count as memory
	}
	var addresses unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_AS, &addresses); err != nil || addresses.Cur != unix.RLIM_INFINITY {
		return 0, 0 // they are few
	}
	// Nobody touches this but for a byte, so it takes no memory: a Builder does not clear
	// what it gets, as make does with addresses that were in use before. It follows
	// the little that is in use, and the runtime uses the lowest addresses first.
	var space strings.Builder
	space.Grow(hugeHeap)
	space.WriteByte(0)
	b := unsafe.Slice(unsafe.StringData(space.String()), hugeHeap)
	at := uintptr(unsafe.Pointer(unsafe.SliceData(b)))
	from = roundUpToHugePage(mappingStart(at)) // with the first stacks and the objects that live longest
	size = at + hugeHeap - from
	err := advise(from, size, unix.MADV_HUGEPAGE) // some kernels have none
	runtime.KeepAlive(b)
	debug.FreeOSMemory()
	if err != nil {
		return 0, 0
	}
	return from, size
}

// hugePagesAllowed says whether the operator has left them on, which MADV_COLLAPSE does not ask.
func hugePagesAllowed() bool {
	mode, err := os.ReadFile("/sys/kernel/mm/transparent_hugepage/enabled")
	return err == nil && !bytes.Contains(mode, []byte("[never]"))
}

// keepHugePages makes those of the program once, and repairs those of a range of the heap until ctx ends.
// The runtime gives small pages back to the system whenever it has a tenth more than it
// needs, and each splits a huge one for good: after half an hour under load half of them were
// gone, and a message cost a quarter more.
func keepHugePages(ctx context.Context, heap, size uintptr) {
	samples := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/free:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"},
	}
	program := programPages()
	var before uint64
	allocatedMuch := false
	for tick := time.Tick(busyInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		metrics.Read(samples)
		allocated, held := samples[0].Value.Uint64(), uint64(0)
		for _, s := range samples[1:] {
			held += s.Value.Uint64()
		}
		again := allocatedMuch
		allocatedMuch = allocated-before >= busyBytes
		before = allocated
		if again && allocatedMuch {
			collapse(heap, uintptr(min(held, uint64(size)))) // what it holds lies at the lowest addresses, mostly
			program = collapseProgram(program)
		}
	}
}

// collapse makes huge pages of the small ones in a range (Linux 6.1), and says how many of them
// there are now. Nothing that is in them changes. They are taken one at a time: each holds the
// process's page faults up while it is copied, and one that fails ends a call.
func collapse(from, size uintptr) (huge int) {
	for at := from; at+hugePage <= from+size; at += hugePage {
		if advise(at, hugePage, unix.MADV_COLLAPSE) == nil {
			huge++
		}
	}
	return huge
}

// advise is unix.Madvise for a range that no slice covers.
func advise(from, size, advice uintptr) error {
	if _, _, errno := unix.Syscall(unix.SYS_MADVISE, from, size, advice); errno != 0 {
		return errno
	}
	return nil
}

func roundUpToHugePage(at uintptr) uintptr { return (at + hugePage - 1) &^ (hugePage - 1) }
