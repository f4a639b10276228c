package partition

import (
	"sync/atomic"
	"time"
)

// A partition is hot if it receives hotRate bytes a second over hotWindow. It then fills entries by
// itself, and gains from a shard of its own.
const (
	hotRate   = 16 << 20
	hotWindow = time.Minute
	// busyRate keeps a shard from being merged.
	busyRate = 1 << 20
)

// heat measures a partition's write rate by its entries' times. Only add needs applyMu.
type heat struct {
	since, bytes int64        // the current window's start in Unix ms, and the bytes written in it
	until        atomic.Int64 // Unix ms until which the partition counts as hot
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

// warm counts an entry for Busy. It does not wait for the end of the window, so that a hot partition
// which was just split off is not merged again.
func (s *Shard) warm(now int64, bytes int) {
	if s.heat.add(now, bytes); s.heat.bytes >= busyRate*int64(hotWindow/time.Second) {
		s.heat.until.Store(now + 2*hotWindow.Milliseconds())
	}
}

// Busy reports whether the shard has recently received busyRate bytes a second.
func (s *Shard) Busy() bool { return s.now() < s.heat.until.Load() }

// Hot returns the slots of the partitions that were hot recently.
func (s *Shard) Hot() (slots []uint32) {
	now := s.now()
	for _, p := range s.Partitions() {
		if now < p.heat.until.Load() && !p.Sealed() {
			slots = append(slots, p.slot)
		}
	}
	return slots
}
