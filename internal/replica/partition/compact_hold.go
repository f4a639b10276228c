package partition

import (
	"maps"
	"time"
)

const (
	// maxCompactionLease bounds how long compaction waits for a backup that has died.
	maxCompactionLease = time.Minute
	// maxCompactionHolds bounds a replica's memory. Further holds have no effect.
	maxCompactionHolds = 64
)

// HoldCompaction keeps this replica from deciding a compaction, should it lead, for a lease. A
// lease of 0 releases the token's hold. Holds are in memory only, so the caller must compare the
// result, the number of compactions decided so far, with an earlier one.
func (p *Partition) HoldCompaction(token string, lease time.Duration) (decided int64) {
	p.applyMu.Lock()
	defer p.applyMu.Unlock()
	now := p.cfg.Now()
	delete(p.compactionHolds, token)
	if !p.compactionHeldLocked(now) {
		p.compactionHolds = nil
	}
	if lease > 0 && len(p.compactionHolds) < maxCompactionHolds {
		if p.compactionHolds == nil {
			p.compactionHolds = make(map[string]time.Time)
		}
		p.compactionHolds[token] = now.Add(min(lease, maxCompactionLease))
	}
	return p.state.compactions.seq
}

// compactionHeldLocked also forgets the holds that have expired. It needs applyMu.
func (p *Partition) compactionHeldLocked(now time.Time) bool {
	maps.DeleteFunc(p.compactionHolds, func(_ string, until time.Time) bool { return !now.Before(until) })
	return len(p.compactionHolds) > 0
}
