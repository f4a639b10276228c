package pace

import (
	"sync/atomic"
	"time"
)

// A Floor estimates how long an operation takes when it does not queue. It falls to a shorter sample at
// once, and rises a quarter of the way to a longer one. One goroutine at a time may call Note, and any may
// call Load.
type Floor struct{ nanoseconds atomic.Int64 }

// Note takes in a sample.
func (f *Floor) Note(took time.Duration) {
	floor := f.Load()
	if floor > 0 && took > floor {
		took = floor + (took-floor)/4
	}
	f.nanoseconds.Store(int64(took))
}

// Load returns the estimate, or 0 before the first sample.
func (f *Floor) Load() time.Duration { return time.Duration(f.nanoseconds.Load()) }
