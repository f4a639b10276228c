package tiering

import (
	"maps"
	"time"
)

// recheckInterval is longer than a failed chunk stays in the cache.
const recheckInterval = 2 * leaseMax

// recheckLosses repeats the downloads that found an object missing or corrupt. So the problem ends after
// a bad transfer or a restore of the object, even if no reader returns.
func (r *reader) recheckLosses() {
	if time.Since(r.recheckedAt) < recheckInterval {
		return
	}
	r.recheckedAt = time.Now()
	r.problems.mu.Lock()
	all := maps.Clone(r.problems.all)
	r.problems.mu.Unlock()
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, p := range all {
		if key.op == Reading && p.Lost && r.cache.count < maxChunks && r.cache.find(key.tier, p.offset, nil) == nil {
			r.toLocate = append(r.toLocate, r.cache.add(key.tier, p.offset))
		}
	}
}
