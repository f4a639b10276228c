package servecmd

import (
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const kernelTimerSlack, relaxedTimerSlack = 50 * time.Microsecond, time.Millisecond

// relaxTimers lets the kernel fire this process's timers a little late. While a thread waits for
// an fsync, the Go runtime's monitor wakes every 20 µs, which on a small virtual machine takes a
// sixth of a node's CPU (docs/adr/0041).
func relaxTimers() {
	slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err == nil && worthRelaxing(time.Duration(slack), runtime.NumCPU(), runtime.GOMAXPROCS(0)) {
		// A build with cgo refuses this, and keeps the kernel's default.
		_, _, _ = syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(relaxedTimerSlack), 0)
	}
}

// worthRelaxing keeps a slack that the operator has set. With one processor, all goroutines wait
// for the monitor during an fsync. With many cores, the monitor is in nobody's way.
func worthRelaxing(slack time.Duration, cores, processors int) bool {
	return slack == kernelTimerSlack && cores == 2 && processors >= 2
}
