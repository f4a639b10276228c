package resources

import (
	"io/fs"
	"math"
	"path"
	"strconv"
	"strings"
)

// memoryHigh returns the lowest memory.high (systemd's MemoryHigh) of this process's cgroup and its
// ancestors. Above it the kernel throttles the process. Only cgroup v2 has it.
func memoryHigh(root fs.FS) Memory {
	lowest := Memory(math.MaxInt64)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // missing on other systems than Linux
	for line := range strings.Lines(string(groups)) {
		dir, more := strings.CutPrefix(strings.TrimSpace(line), "0::/")
		for dir = path.Clean("/" + dir); more; dir, more = path.Dir(dir), dir != "/" {
			text, _ := fs.ReadFile(root, path.Join("sys/fs/cgroup", dir, "memory.high"))
			if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && n > 0 {
				lowest = min(lowest, Memory(n))
			}
		}
	}
	return lowest
}
