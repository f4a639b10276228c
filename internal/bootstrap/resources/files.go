package resources

import (
	"math"

	"golang.org/x/sys/unix"
)

// FewOpenFiles are fewer than a node with some hundred partitions and clients wants.
const FewOpenFiles = 4096

// OpenFiles returns how many files and connections this process may have open, or FewOpenFiles if that is not known.
func OpenFiles() int {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		return FewOpenFiles
	}
	return int(min(limit.Cur, math.MaxInt32))
}
