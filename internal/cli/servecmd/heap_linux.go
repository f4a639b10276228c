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

	// Huge pages are mended each mendEvery in which mendAfter bytes were allocated: a process
	// that does little gains nothing by them, and shall give its memory back.
	mendEvery = 5 * time.Second
	mendAfter = 32 << 20
)

// useHugePages has the kernel back the beginning of the heap by huge pages, which
// the runtime does not ask for. It has to come before that memory is in use. On a
// virtual machine, the page faults of a heap in small pages cost a busy node more
// than everything else it does (docs/adr/0025).
func useHugePages(ctx context.Context) {
	if mode, err := os.ReadFile("/proc/sys/vm/overcommit_memory"); err != nil || bytes.HasPrefix(mode, []byte("2")) {
		return // addresses would count as memory
	}
	var addresses unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_AS, &addresses); err != nil || addresses.Cur != unix.RLIM_INFINITY {
		return // they are few
	}
	// Nobody touches this but for a byte, so it takes no memory: a Builder does not clear
	// what it gets, as make does with addresses that were in use before. The heap begins
	// with it, and the runtime uses the lowest addresses first.
	var space strings.Builder
	space.Grow(hugeHeap)
	space.WriteByte(0)
	b := unsafe.Slice(unsafe.StringData(space.String()), hugeHeap)
	at := uintptr(unsafe.Pointer(unsafe.SliceData(b)))
	from := -at & (hugePage - 1)
	err := unix.Madvise(b[from:], unix.MADV_HUGEPAGE) // some kernels have none
	runtime.KeepAlive(b)
	debug.FreeOSMemory()
	if err == nil && hugePagesAllowed() {
		go keepHugePages(ctx, at+from, hugeHeap-from)
	}
}

// hugePagesAllowed says whether the operator has left them on, which MADV_COLLAPSE does not ask.
func hugePagesAllowed() bool {
	mode, err := os.ReadFile("/sys/kernel/mm/transparent_hugepage/enabled")
	return err == nil && !bytes.Contains(mode, []byte("[never]"))
}

// keepHugePages mends those of the heap, which begins at an address, until ctx ends.
// The runtime gives small pages back to the system whenever it has a tenth more than it
// needs, and each splits a huge one for good: after half an hour under load half of them were
// gone, and a message cost a quarter more.
func keepHugePages(ctx context.Context, heap, size uintptr) {
	samples := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/unused:bytes"},
		{Name: "/memory/classes/heap/free:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"},
	}
	var before uint64
	for tick := time.Tick(mendEvery); ; {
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
		if allocated-before >= mendAfter {
			collapse(heap, uintptr(min(held, uint64(size)))) // what it holds lies at the lowest addresses, mostly
		}
		before = allocated
	}
}

// collapse makes huge pages of the small ones in a range (Linux 6.1), and says how many of them
// there are now. Nothing that is in them changes. They are taken one at a time: each holds the
// process's page faults up while it is copied, and one that fails ends a call.
func collapse(from, size uintptr) (huge int) {
	for at := from; at+hugePage <= from+size; at += hugePage {
		if _, _, errno := unix.Syscall(unix.SYS_MADVISE, at, hugePage, unix.MADV_COLLAPSE); errno == 0 {
			huge++
		}
	}
	return huge
}
