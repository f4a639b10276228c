package debugcmd

import "golang.org/x/sys/unix"

func addSystemInfo(info map[string]any) {
	if bytes, err := unix.SysctlUint64("hw.memsize"); err == nil {
		info["memory_bytes"] = bytes
	}
}
