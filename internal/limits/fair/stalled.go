package fair

import (
	"slices"
	"time"
)

// ReplaceStalled is Displace for a holder whose owner is not known yet: only a stalled holder gives way to it.
// It counts no refusal.
func (h *Hold) ReplaceStalled(n int64) bool {
	p := h.pool
	now := time.Now()
	p.mu.Lock()
	stalled := slices.DeleteFunc(p.candidatesLocked(h, n, now), func(c candidate) bool { return !c.Stalled })
	if len(stalled) == 0 {
		p.mu.Unlock()
		return false
	}
	loser := slices.MinFunc(stalled, candidate.compare).hold
	p.askLocked(loser, now)
	p.addLocked(h, mainPart, n)
	p.mu.Unlock()
	loser.holder.GiveWay(&DisplacedError{p.Resource})
	return true
}
