package poll

import (
	"runtime"
	"syscall"
	"time"
)

// simStamp gives a file that a simulation has written the simulated time. It may fail for a pipe or a terminal.
func simStamp(fd int) {
	if runtime.Simulated() {
		now := syscall.NsecToTimeval(time.Now().UnixNano())
		_ = syscall.Futimes(fd, []syscall.Timeval{now, now})
	}
}
