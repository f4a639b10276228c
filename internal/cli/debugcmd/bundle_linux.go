package debugcmd

import "golang.org/x/sys/unix"

// systemInfo returns the machine's memory in bytes and its uptime in seconds.
func systemInfo() (memory uint64, uptime int64, err error) {
	var sys unix.Sysinfo_t
	err = unix.Sysinfo(&sys)
	return uint64(sys.Totalram) * uint64(sys.Unit), int64(sys.Uptime), err
}
