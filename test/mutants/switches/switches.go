// Package switches is copied into each mutated package, where it turns mutants on at run time.
package switches

import (
	"cmp"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
)

type mutantSwitch struct {
	on      bool
	reached atomic.Bool
}

var (
	mutantsReached = os.Getenv("MUTANTS_REACHED") // a file with one byte for each mutant
	mutantSwitches = func() []mutantSwitch {
		count, _ := strconv.Atoi(os.Getenv("MUTANTS_COUNT"))
		all := make([]mutantSwitch, count)
		for _, field := range strings.Fields(os.Getenv("MUTANTS_ON")) {
			if i, err := strconv.Atoi(field); err == nil {
				all[i].on = true
			}
		}
		return all
	}()
)

// MutantOn reports whether a mutant is on, and records that the test has reached it.
func MutantOn(i int) bool {
	if i >= len(mutantSwitches) {
		return false // a test has started this process with another environment
	}
	s := &mutantSwitches[i]
	if !s.reached.Load() {
		if fd, err := syscall.Open(mutantsReached, syscall.O_WRONLY|syscall.O_CLOEXEC, 0); err == nil {
			_, err = syscall.Pwrite(fd, []byte{1}, int64(i))
			s.reached.Store(syscall.Close(fd) == nil && err == nil)
		}
	}
	return s.on
}

// MutantLess is a < b, or a <= b with orEqual. The mutant swaps the two.
func MutantLess[T cmp.Ordered](i int, orEqual bool, a, b T) bool {
	return a < b || a == b && orEqual != MutantOn(i)
}

// MutantGreater is the same for a > b.
func MutantGreater[T cmp.Ordered](i int, orEqual bool, a, b T) bool {
	return MutantLess(i, orEqual, b, a)
}
