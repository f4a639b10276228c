//go:build !linux || race

package seglog

import "github.com/raftsman/raftsman/internal/storage/vfs"

// mapMemory is memory of the heap: the race detector sees no other. What is
// beyond it is allocated one by one.
func mapMemory(size int) []byte { return vfs.AlignedBuffer(min(size, 8<<20)) }

func unmapMemory([]byte) {}
