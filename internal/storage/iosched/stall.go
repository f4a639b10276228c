package iosched

import "time"

// MinStall is the shortest wait that counts as a stall. A volume within its limits writes and syncs much faster.
const MinStall = 20 * time.Millisecond

type stalls struct {
	total time.Duration
	ended time.Time // the last one
}

// Waited reports that producers' records have waited for the volume from a time until now.
func (s *Scheduler) Waited(since time.Time) {
	if s == nil || time.Since(since) < MinStall {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.stalls = stalls{s.stalls.total + min(now.Sub(since), now.Sub(s.stalls.ended)), now}
}

// Stalled returns the time spent in stalls so far. Those that overlap count once.
func (s *Scheduler) Stalled() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stalls.total
}
