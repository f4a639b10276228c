package integrity

import (
	"errors"
	"sync"
	"time"
)

// slowFailure is how long a failed probe must have taken for its node to count as hanging.
const slowFailure = abstainAfter / 2

var errProbeHangs = errors.New("its last check of the store has failed slowly, and another is still running")

// A probeLimit sends one probe at a time to a node whose store hangs. Otherwise every eviction would
// wait for that node.
type probeLimit struct {
	mu      sync.Mutex
	hanging map[int32]bool // the value says that a probe is running
}

// do calls probe, which reports whether the store has responded, or returns errProbeHangs.
func (l *probeLimit) do(node int32, probe func() (responded bool)) error {
	l.mu.Lock()
	running, hangs := l.hanging[node]
	if hangs {
		l.hanging[node] = true
	}
	l.mu.Unlock()
	if running {
		return errProbeHangs
	}
	began := time.Now()
	hangs = !probe() && time.Since(began) >= slowFailure
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.hanging == nil {
		l.hanging = make(map[int32]bool)
	}
	if l.hanging[node] = false; !hangs {
		delete(l.hanging, node)
	}
	return nil
}
