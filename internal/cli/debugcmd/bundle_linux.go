package debugcmd

import "golang.org/x/sys/unix"

func addSystemInfo(info map[string]any) {
	var sys unix.Sysinfo_t
	if unix.Sysinfo(&sys) == nil {
		info["memory_bytes"], info["uptime_seconds"] = uint64(sys.Totalram)*uint64(sys.Unit), sys.Uptime
	}
}
