package replication

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// A follower is stranded while every attempt to send it a snapshot fails. The leader cannot tell whose
// fault that is, so it lets another replica try, and counts that as a stall. See docs/adr/0034.

const (
	// minStranded is how long a leader tries before it transfers leadership. Its recent stalls double that, so
	// the leadership moves seldom if the fault is the follower's.
	minStranded = time.Minute
	// strandedGap separates failures that are not in a row. It exceeds a timeout plus raft's pause.
	strandedGap = 5 * time.Minute
)

// failedSends holds each follower's failed snapshot transfers in a row.
type failedSends struct {
	mu     sync.Mutex
	byPeer map[uint64]failureRun
}

type failureRun struct{ since, last time.Time }

// note adds a failed attempt that last made progress at active. It returns for how long the attempts have failed.
func (f *failedSends) note(peer uint64, active, now time.Time) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byPeer == nil {
		f.byPeer = make(map[uint64]failureRun)
	}
	maps.DeleteFunc(f.byPeer, func(_ uint64, r failureRun) bool { return now.Sub(r.last) > strandedGap })
	if r, ok := f.byPeer[peer]; ok {
		active = r.since
	}
	f.byPeer[peer] = failureRun{since: active, last: now}
	return now.Sub(active)
}

func (f *failedSends) forget(peer uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.byPeer, peer)
}

// noteResult transfers the leadership if the follower is stranded. A follower that is down or short
// of space would take no other leader's snapshot either.
func (s *stageSender) noteResult(err error) {
	g, space := s.g, s.g.host.cfg.Space
	if _, up := g.answers(s.peer); err == nil || !up || space != nil && space.Critical(s.node) {
		g.failedSends.forget(s.peer)
		return
	}
	failing := g.failedSends.note(s.peer, s.active, time.Now())
	if failing < minStranded<<g.recentStalls().count {
		return
	}
	g.alter(func() {
		if !slices.ContainsFunc(g.successors(), func(to uint64) bool { return to != s.peer && g.Transfer(to) == nil }) {
			return
		}
		g.noteStall(time.Now())
		g.failedSends.forget(s.peer)
		g.log.Warn("transferred leadership: snapshots do not reach a follower", "peer", s.peer, "node", s.node, "for", failing.Round(time.Second), "err", err)
	})
}
