package replication

import "time"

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
)

// pace is how fast a leader proposes while a follower catches up by segments.
type pace struct {
	throttle *throttle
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
	return min(p.throttle.reserve(bytes), time.Until(p.until))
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
	if s.eased.IsZero() {
		rate := float64(s.throttle.rate)
		if s.throttle == s.g.host.throttle {
			rate /= float64(max(1, s.g.host.places.busy()))
		}
		throttled := rate > 0 && got > 0.8*rate // there is more to gain by keepUp
		if took < easeFrom || sent < easeBytes || throttled || written < 0.7*got {
			return
		}
		facts := []any{"peer", s.peer, "node", s.node, "written_bytes_per_second", int64(written), "sent_bytes_per_second", int64(got)}
		if written > 4*got || took.Seconds()*written > got*(easeMost/2).Seconds() {
			s.g.log.Warn("a follower can't catch up: producers write faster than it receives", facts...)
			return
		}
		s.eased, s.least = now, int64(got/4)
		s.g.log.Info("throttling producers until a follower has caught up", facts...)
	}
	until := now.Add(2*took + stageLinger)
	if last := s.eased.Add(easeMost); until.After(last) {
		until = last
	}
	limit := newThrottle(max(int64(got/2), s.least))
	if sent < easeBytes { // it does not tell how fast the follower gets it
		old := s.g.pace.Load()
		if old == nil {
			return
		}
		limit = old.throttle
	}
	s.g.pace.Store(&pace{limit, until})
}

// uneased lets producers go on as they like soon: the follower goes on by the log, or is
// gone.
func (s *stageSender) uneased() {
	if old := s.g.pace.Load(); !s.eased.IsZero() && old != nil {
		s.g.pace.Store(&pace{old.throttle, time.Now().Add(stageLinger)})
	}
}
