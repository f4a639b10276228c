package servecmd

import (
	"bytes"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// TestHugePagesTakeNoMemory, also where the heap was in use before: a node starts in a
// container with little.
func TestHugePagesTakeNoMemory(t *testing.T) {
	if err := os.WriteFile("/proc/self/clear_refs", []byte("5"), 0); err != nil { // forgets VmHWM
		t.Skipf("this kernel does not tell how much memory was taken: %v", err)
	}
	memory := func(name string) (kib int) {
		t.Helper()
		status, err := os.ReadFile("/proc/self/status")
		if err != nil {
			t.Fatal(err)
		}
		m := regexp.MustCompile(name + `:\s+(\d+) kB`).FindSubmatch(status)
		if m == nil {
			t.Fatalf("no %s in\n%s", name, status)
		}
		if _, err := fmt.Sscan(string(m[1]), &kib); err != nil {
			t.Fatal(err)
		}
		return kib
	}
	used := make([]byte, 8<<20)
	runtime.KeepAlive(used)
	runtime.GC()
	before := memory("VmRSS")
	useHugePages(t.Context())
	if took := memory("VmHWM") - before; took > hugeHeap>>10/4 {
		t.Errorf("it took %d MiB", took>>10)
	}
}

// TestCollapse: a huge page that was split by giving a small one back is whole again, with
// the bytes that it had, though memory before it was never used.
func TestCollapse(t *testing.T) {
	all, err := unix.Mmap(-1, 0, 4*hugePage, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Munmap(all)
	at := uintptr(unsafe.Pointer(unsafe.SliceData(all)))
	skip := -at & (hugePage - 1)
	used := all[skip+hugePage:][:2*hugePage]
	for i := range used {
		used[i] = byte(i % 251)
	}
	if err := unix.Madvise(used, unix.MADV_COLLAPSE); err != nil {
		t.Skipf("this kernel makes no huge pages now: %v", err)
	}
	if err := unix.Madvise(used[:os.Getpagesize()], unix.MADV_DONTNEED); err != nil {
		t.Fatal(err)
	}
	want := bytes.Clone(used)
	if huge := collapse(at+skip, 3*hugePage); huge == 0 {
		t.Error("no page is huge")
	}
	if !bytes.Equal(used, want) {
		t.Error("the bytes have changed")
	}
}
