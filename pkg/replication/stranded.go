package replication

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// A follower is stranded while every attempt to send it a snapshot fails. The leader cannot tell whose
// fault that is, so it lets another replica try. See docs/adr/0034.

const (
	// strandedAfter is how long a leader tries before it transfers the leadership.
	strandedAfter = time.Minute
	// strandedTurn is how long it then refuses to take the leadership back.
	strandedTurn = 10 * time.Minute
	// strandedPause separates such transfers by one replica, because the fault may be the follower's.
	strandedPause = time.Hour
	// strandedGap separates failures that are not in a row. It exceeds a timeout plus raft's pause.
	strandedGap = 5 * time.Minute
	// steadyFetching is how long an attempt must make progress to end a row of failures.
	steadyFetching = 10 * time.Second
)

// failedSends holds each follower's failed snapshot transfers in a row.
type failedSends struct {
	gaveUp atomic.Pointer[time.Time] // when they last cost this replica the leadership

	mu     sync.Mutex
	byPeer map[uint64]failureRun
}

type failureRun struct {
	term        uint64
	since, last time.Time
}

// note adds a failed attempt that last made progress at active. It returns for how long the attempts have failed.
func (f *failedSends) note(peer, term uint64, active, now time.Time) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byPeer == nil {
		f.byPeer = make(map[uint64]failureRun)
	}
	maps.DeleteFunc(f.byPeer, func(_ uint64, r failureRun) bool { return r.term != term || now.Sub(r.last) > strandedGap })
	if r, ok := f.byPeer[peer]; ok {
		active = r.since
	}
	f.byPeer[peer] = failureRun{term: term, since: active, last: now}
	return now.Sub(active)
}

func (f *failedSends) forget(peer uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.byPeer, peer)
}

func (f *failedSends) gaveUpWithin(d time.Duration) bool {
	at := f.gaveUp.Load()
	return at != nil && time.Since(*at) < d
}

// noteResult transfers the leadership if the follower is stranded. A follower that is down or lacks
// space would take no other leader's snapshot either. Its error arrives only as text.
func (s *stageSender) noteResult(began time.Time, err error) {
	g, sends := s.g, &s.g.failedSends
	if _, up := g.answers(s.peer); err == nil || !up || strings.Contains(err.Error(), syscall.ENOSPC.Error()) {
		sends.forget(s.peer)
		return
	}
	if s.active.Sub(began) >= steadyFetching {
		sends.forget(s.peer)
	}
	failing := sends.note(s.peer, g.raft.CurrentTerm(), s.active, time.Now())
	if failing < strandedAfter || sends.gaveUpWithin(strandedPause) {
		return
	}
	g.alter(func() {
		if slices.ContainsFunc(g.successors(), func(to uint64) bool { return g.Transfer(to) == nil }) {
			sends.gaveUp.Store(new(time.Now()))
			g.log.Warn("transferred leadership: snapshots do not reach a follower", "peer", s.peer, "node", s.node, "for", failing.Round(time.Second), "err", err)
		}
	})
}
