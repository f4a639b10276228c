package replication

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/raftsman/raftsman/internal/raftnet"
)

// A follower is stranded while every attempt to send it a snapshot fails. The leader cannot tell whose
// fault that is, so it lets another replica try. See docs/adr/0034.

const (
	// strandedAfter is how long a leader tries before it transfers the leadership.
	strandedAfter = time.Minute
	// strandedPause separates such transfers by one replica, because the fault may be the follower's.
	strandedPause = time.Hour
	// strandedGap separates failures that are not in a row. It exceeds a timeout plus raft's pause.
	strandedGap = 5 * time.Minute
	// steadyFetching is how long an attempt must make progress to end a row of failures.
	steadyFetching = 10 * time.Second
)

// snapshotSends tracks a leader's snapshot transfers, and each follower's failed ones in a row.
type snapshotSends struct {
	running atomic.Int32              // including those that wait for a place
	gaveUp  atomic.Pointer[time.Time] // when failures last cost this replica the leadership

	mu     sync.Mutex
	byPeer map[uint64]failureRun
}

type failureRun struct {
	term        uint64
	since, last time.Time
}

// note adds a failed attempt, and returns for how long the attempts have failed.
func (f *snapshotSends) note(peer, term uint64, now time.Time) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byPeer == nil {
		f.byPeer = make(map[uint64]failureRun)
	}
	maps.DeleteFunc(f.byPeer, func(_ uint64, r failureRun) bool { return r.term != term || now.Sub(r.last) > strandedGap })
	since := cmp.Or(f.byPeer[peer].since, now)
	f.byPeer[peer] = failureRun{term: term, since: since, last: now}
	return now.Sub(since)
}

func (f *snapshotSends) forget(peer uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.byPeer, peer)
}

// SendsSnapshot reports whether a snapshot is on its way to a follower, or was a moment ago. A change
// of leader would interrupt it.
func (g *Group) SendsSnapshot() bool { return g.sends.running.Load() > 0 || g.sending(time.Now()) }

// noteResult transfers the leadership if the follower is stranded. A follower that is down or lacks
// space would take no other leader's snapshot either. Its error arrives only as text.
func (s *stageSender) noteResult(began time.Time, err error) {
	g, sends := s.g, &s.g.sends
	if _, up := g.answers(s.peer); err == nil || !up || strings.Contains(err.Error(), syscall.ENOSPC.Error()) {
		sends.forget(s.peer)
		return
	}
	if s.fetched.Sub(began) >= steadyFetching {
		sends.forget(s.peer)
	}
	timedOut := errors.Is(err, errIdle) || errors.Is(err, raftnet.ErrTimeout) // both take longer than strandedAfter
	stranded := sends.note(s.peer, g.raft.CurrentTerm(), time.Now()) >= strandedAfter || timedOut
	if last := sends.gaveUp.Load(); !stranded || last != nil && time.Since(*last) < strandedPause {
		return
	}
	g.alter(func() {
		if slices.ContainsFunc(g.successors(), func(to uint64) bool { return g.Transfer(to) == nil }) {
			sends.gaveUp.Store(new(time.Now()))
			g.log.Warn("transferred leadership: snapshots do not reach a follower", "peer", s.peer, "node", s.node, "err", err)
		}
	})
}
