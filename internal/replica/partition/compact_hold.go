package partition

import "time"

const (
	// maxCompactionLease bounds how long compaction waits for a backup that has died.
	maxCompactionLease = time.Minute
	// maxCompactionHolds bounds a replica's memory. Further holds have no effect.
	maxCompactionHolds = 64
)

// Hold keeps this node from deciding a compaction, should it lead, for the duration of a lease. A
// lease of 0 releases the token's hold. Holds are in memory only, so the caller must compare the
// result, the number of compactions decided so far, with an earlier one.
func (c *Compactor) Hold(token string, lease time.Duration) (decided int64) {
	c.p.applyMu.Lock()
	defer c.p.applyMu.Unlock()
	now := c.p.cfg.Now()
	delete(c.holds, token)
	if !c.heldLocked(now) {
		c.holds = nil
	}
	if lease > 0 && len(c.holds) < maxCompactionHolds {
		if c.holds == nil {
			c.holds = make(map[string]time.Time)
		}
		c.holds[token] = now.Add(min(lease, maxCompactionLease))
	}
	return c.p.state.compactions.seq
}

// heldLocked drops the expired holds, shortens those from before the clock went back, and reports
// whether any is left. It needs applyMu.
func (c *Compactor) heldLocked(now time.Time) bool {
	for token, until := range c.holds {
		if left := until.Sub(now); left <= 0 {
			delete(c.holds, token)
		} else if left > maxCompactionLease {
			c.holds[token] = now.Add(maxCompactionLease)
		}
	}
	return len(c.holds) > 0
}
