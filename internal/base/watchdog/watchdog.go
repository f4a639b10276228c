package watchdog

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/base/units"
)

// How long a loop of the node may take for one turn. They turn once a second.
// reconcile opens replicas and removes their files, as many as there are.
const (
	Timeout          = time.Minute
	ReconcileTimeout = 10 * time.Minute // for each replica
)

// Watchdog are the loops that a node lives by.
type Watchdog struct {
	mu    sync.Mutex
	loops map[string]beat
}

// beat is when a loop turned last, and how long the next may take.
type beat struct {
	last    time.Time
	timeout time.Duration
}

// Beat is called by a loop each time it begins anew. One that was never heard
// of is not waited for.
func (t *Watchdog) Beat(loop string, patience time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.loops == nil {
		t.loops = make(map[string]beat)
	}
	t.loops[loop] = beat{time.Now(), patience}
}

// late names the loops that take too long.
func (t *Watchdog) late(now time.Time) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	var errs []error
	for _, loop := range slices.Sorted(maps.Keys(t.loops)) {
		l := t.loops[loop]
		if d := now.Sub(l.last); d > l.timeout {
			errs = append(errs, fmt.Errorf("the loop %q has made no progress for %v", loop, units.Span(d)))
		}
	}
	return errors.Join(errs...)
}

// excuse lets all loops begin their turn now.
func (t *Watchdog) excuse(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for loop, l := range t.loops {
		l.last = now
		t.loops[loop] = l
	}
}

// Check names the loops that take too long. While excused they do not, and afterwards each has
// its whole time again.
func (t *Watchdog) Check(excused bool) error {
	now := time.Now()
	if excused {
		t.excuse(now)
		return nil
	}
	return t.late(now)
}
