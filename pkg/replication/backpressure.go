package replication

import (
	"maps"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/raftsman/raftsman/internal/base/pace"
)

const (
	// easeFrom is how long a round of segments takes at least before producers are slowed
	// down for its follower, and easeMost for how long they are in all.
	easeFrom = 2 * time.Second
	easeMost = 5 * time.Minute
	// easeAfter is how long after the loss of a peer a follower is waited for. One that is
	// always slower than the others is left behind.
	easeAfter = 10 * time.Minute
	// easeBytes is what a round has sent at least if it tells how fast the follower gets it.
	easeBytes = 16 << 20
	// easeRounds is how many rounds may be shorter or smaller than that before they count too.
	// Each file adds to a round's duration, so the rounds of a shard can stay small without ending.
	easeRounds = 3
	// pursuitGap is how long a follower must need no segments to count as caught up.
	pursuitGap = 30 * time.Second
)

// pursuit is a follower's progress in catching up. It spans raft's attempts to send a snapshot:
// the log may move on while the follower installs one.
type pursuit struct {
	lastRound   time.Duration
	smallRounds int       // below easeFrom or easeBytes
	eased       time.Time // since when producers are throttled; zero: they are not
	least       int64     // bytes per second that they may write then in any case
	suspended   time.Time
}

// pursuits holds each follower's pursuit between attempts.
type pursuits struct {
	mu     sync.Mutex
	byPeer map[uint64]pursuit
}

func (p *pursuits) resume(peer uint64) pursuit {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.byPeer, func(_ uint64, old pursuit) bool { return time.Since(old.suspended) > pursuitGap })
	return p.byPeer[peer]
}

func (p *pursuits) suspend(peer uint64, state pursuit) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byPeer == nil {
		p.byPeer = make(map[uint64]pursuit)
	}
	state.suspended = time.Now()
	p.byPeer[peer] = state
}

// proposalLimit is how fast a leader proposes while a follower catches up by segments.
type proposalLimit struct {
	throttle *rate.Limiter
	until    time.Time
}

// Pace returns how long its owner should wait after an entry of some bytes, before it
// proposes the next: a follower that is sent segments no faster than more is written
// would never be in sync again, and the next failure would stop the partition.
func (g *Group) Pace(bytes int) time.Duration {
	p := g.pace.Load()
	if p == nil {
		return 0
	}
	if time.Now().After(p.until) {
		g.pace.CompareAndSwap(p, nil)
		return 0
	}
	return min(pace.Reserve(p.throttle, int64(bytes)), time.Until(p.until))
}

// mayEase says that producers may be slowed down for the follower: it is no new replica,
// for whose sake no client is disturbed, and some node was away a moment ago.
func (s *stageSender) mayEase() bool {
	return !s.isMove() && time.Since(s.g.host.net.LastLoss()) < easeAfter
}

// ease slows producers down to half of what the follower gets, from when a round shows
// that it does not get ahead of them, until it has arrived. sent is what the round has
// sent in took, and written, in bytes per second, what producers wrote meanwhile or
// before. If that would take long they are left alone.
func (s *stageSender) ease(sent int64, took time.Duration, written float64) {
	now := time.Now()
	got := float64(sent) / took.Seconds()
	small := took < easeFrom || sent < easeBytes
	if small {
		s.smallRounds++
	}
	stuck := s.smallRounds > easeRounds
	if s.eased.IsZero() {
		rate := float64(pace.Rate(s.throttle))
		if s.throttle == s.g.host.throttle {
			rate = float64(s.g.host.catchUpRate()) / float64(max(1, s.g.host.places.busy()))
		}
		throttled := rate > 0 && got > 0.8*rate // there is more to gain by keepUp
		if small && !stuck || throttled || written < 0.7*got {
			return
		}
		facts := []any{"peer", s.peer, "node", s.node, "written_bytes_per_second", int64(written), "sent_bytes_per_second", int64(got)}
		if written > 4*got || took.Seconds()*written > got*(easeMost/2).Seconds() {
			s.g.log.Warn("a follower can't catch up: producers write faster than it receives", facts...)
			return
		}
		s.eased, s.least = now, max(int64(got/4), 1)
		s.g.log.Info("throttling producers until a follower has caught up", facts...)
	}
	until := now.Add(2*took + stageLinger)
	if last := s.eased.Add(easeMost); until.After(last) {
		until = last
	}
	limit := pace.NewLimiter(max(int64(got/2), s.least))
	if sent < easeBytes && !stuck { // it does not tell how fast the follower gets it
		old := s.g.pace.Load()
		if old == nil {
			return
		}
		limit = old.throttle
	}
	s.g.pace.Store(&proposalLimit{limit, until})
}

// uneased lets producers go on as they like soon: the follower goes on by the log, or is
// gone.
func (s *stageSender) uneased() {
	if old := s.g.pace.Load(); !s.eased.IsZero() && time.Since(s.eased) < easeMost && old != nil {
		s.g.pace.Store(&proposalLimit{old.throttle, time.Now().Add(stageLinger)})
	}
}
