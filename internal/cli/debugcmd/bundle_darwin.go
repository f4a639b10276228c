package debugcmd

import (
	"time"

	"golang.org/x/sys/unix"
)

// systemInfo returns the machine's memory in bytes and its uptime in seconds.
func systemInfo() (memory uint64, uptime int64, err error) {
	boot, err := unix.SysctlTimeval("kern.boottime")
	if err != nil {
		return 0, 0, err
	}
	memory, err = unix.SysctlUint64("hw.memsize")
	return memory, time.Now().Unix() - boot.Sec, err
}
