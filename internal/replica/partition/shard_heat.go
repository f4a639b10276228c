package partition

import (
	"sync/atomic"
	"time"
)

// A partition that takes hotRate bytes a second over hotWindow fills entries by itself, and would
// rather not share the goroutine that applies them.
const (
	hotRate   = 16 << 20
	hotWindow = time.Minute
)

// heat tells from the times of entries whether a partition is hot. Only add needs applyMu.
type heat struct {
	since, bytes int64        // of the present window; ms
	until        atomic.Int64 // it is hot; ms
}

func (h *heat) add(now int64, bytes int) {
	if passed := now - h.since; passed >= hotWindow.Milliseconds() || passed < 0 {
		if passed > 0 && h.bytes/passed >= hotRate/1000 {
			h.until.Store(now + 2*hotWindow.Milliseconds())
		}
		h.since, h.bytes = now, 0
	}
	h.bytes += int64(bytes)
}

// Hot returns the slots of the partitions that were hot of late.
func (s *Shard) Hot() (slots []uint32) {
	now := s.now()
	for _, p := range s.Partitions() {
		if now < p.heat.until.Load() && !p.Sealed() {
			slots = append(slots, p.slot)
		}
	}
	return slots
}
