package tiering

import "time"

// recheckInterval is longer than a failed chunk stays in the cache.
const recheckInterval = 2 * leaseMax

// recheckLosses repeats the downloads that found an object missing or corrupt. So the problem ends after
// a bad transfer or a restore of the object, even if no reader returns.
func (r *reader) recheckLosses() {
	if time.Since(r.recheckedAt) < recheckInterval {
		return
	}
	r.recheckedAt = time.Now()
	all := r.problems.all()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range all {
		if p.Operation == Reading && p.Lost && r.cache.count < maxChunks && r.cache.find(p.tier, p.offset, nil) == nil {
			r.toLocate = append(r.toLocate, r.cache.add(p.tier, p.offset))
		}
	}
}
