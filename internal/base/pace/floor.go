package pace

import (
	"sync/atomic"
	"time"
)

// A Floor estimates how long an operation takes when it does not queue. It falls to a shorter sample at
// once, and rises a quarter of the way to a longer one. One goroutine at a time may add samples, and any may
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

// NoteLoaded takes in a sample that may have waited behind the caller's own work. It never raises the
// estimate: more work would then be let in, and the next sample would wait longer.
func (f *Floor) NoteLoaded(took time.Duration) {
	if floor := f.Load(); floor == 0 || took < floor {
		f.nanoseconds.Store(int64(took))
	}
}

// Load returns the estimate, or 0 before the first sample.
func (f *Floor) Load() time.Duration { return time.Duration(f.nanoseconds.Load()) }
