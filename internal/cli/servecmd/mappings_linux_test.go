package servecmd

import (
	"os"
	"reflect"
	"slices"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/raftsman/raftsman/internal/testkit/expect"
)

func TestMappingStart(t *testing.T) {
	page := unix.Getpagesize()
	all, err := unix.Mmap(-1, 0, 3*page, unix.PROT_READ, unix.MAP_ANON|unix.MAP_PRIVATE)
	expect.NoError(t, err)
	defer unix.Munmap(all)
	expect.NoError(t, unix.Mprotect(all[:page], unix.PROT_NONE)) // the rest becomes a mapping of its own
	second := uintptr(unsafe.Pointer(&all[page]))
	expect.That(mappingStart(second), mappingStart(second+uintptr(page)+1)).Is(t, second, second)
	expect.That(mappingStart(1)).Is(t, uintptr(1))
}

func TestProgramPagesHoldCodeAndNoVariables(t *testing.T) {
	pages := programPages()
	holds := func(at uintptr) bool { return slices.Contains(pages, at&^(hugePage-1)) }
	code := reflect.ValueOf(unix.Getpid).Pointer()
	variable := uintptr(unsafe.Pointer(&os.Args))
	expect.That(holds(code), holds(variable)).Is(t, true, false)
}
