package wal

import (
	"sync/atomic"
	"time"

	pacing "github.com/raftsman/raftsman/internal/base/pace"
)

// Writes up to smallWrite show the disk's latency, and those from largeWrite on its bandwidth.
const smallWrite, largeWrite = 64 << 10, 1 << 20

// speed is what the committer has learnt about the disk.
type speed struct {
	small pacing.Floor
	quick atomic.Int64 // see Log.QuickBytes
}

// note takes in a write, with its sync.
func (s *speed) note(bytes int64, took time.Duration) {
	if bytes <= smallWrite {
		s.small.Note(took)
	}
	if bytes >= largeWrite {
		latency := s.small.Load()
		allowed := latency + max(latency, batchTime)
		s.quick.Store(int64(min(float64(bytes)*float64(allowed)/float64(max(took, 1)), maxBatch)))
	}
}

// SmallWriteTime is how long a small write with its sync takes if the disk is not busy.
func (l *Log) SmallWriteTime() time.Duration { return l.speed.small.Load() }

// QuickBytes is how much the disk can write at once, if that may take 100 ms longer than a small write, or
// twice as long. It is at most 16 MiB, and 0 before the first large write.
func (l *Log) QuickBytes() int64 { return l.speed.quick.Load() }
