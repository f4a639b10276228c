package leadership

import (
	"context"
	"time"
)

const (
	// drainPause is the time between rounds of a drain that has not ended.
	drainPause = 10 * time.Millisecond
	// lateTimeout is how long a drain that has nothing else to do waits for replicas
	// that are behind, on nodes that are well.
	lateTimeout = 3 * time.Second
)

// Drain hands everything that this node leads to others before it stops, while
// all of it still serves. What nobody can take over is not waited for, and what
// nobody can yet not for long. It ends
// after Config.DrainTimeout at the latest, and at once when Hurry is called.
func (h *Balancer) Drain(ctx context.Context, hurry <-chan struct{}) {
	began := time.Now()
	h.Exclude(reasonStopping, true)
	if h.DrainTimeout < 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, h.DrainTimeout)
	defer cancel()
	led := h.Leaders.Count()
	var last tally
	wait := drainWait{busy: began}
	for {
		last = h.round(ctx)
		if wait.over(last, time.Now()) {
			break
		}
		select {
		case <-time.After(drainPause):
			continue
		case <-hurry:
		case <-ctx.Done():
		}
		break
	}
	left := h.Leaders.Count()
	facts := []any{"handed_over", max(0, led-left), "left", left, "for", time.Since(began).Round(time.Millisecond)}
	switch {
	case last.left > 0:
		h.Logger.Warn("stopping before all leaderships were transferred", facts...)
	case left > 0:
		h.Logger.Info("leaderships transferred, except those that no other replica can take", facts...)
	default:
		h.Logger.Info("leaderships transferred", facts...)
	}
}

// drainWait is the wait of a drain for what can't be handed over yet.
type drainWait struct{ busy time.Time } // when there was something to do last

// over says whether nothing is left that is worth waiting for.
func (w *drainWait) over(t tally, now time.Time) bool {
	if t.left > 0 || t.moved > 0 {
		w.busy = now
		return false
	}
	return t.late == 0 || now.Sub(w.busy) > lateTimeout
}
