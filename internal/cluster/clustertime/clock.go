package clustertime

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/cluster/peers"
)

const (
	// Tolerance is how far a node's clock may be off and still be used.
	Tolerance = time.Second
	// reportedSkew is how far clocks must differ before health and the log report it.
	reportedSkew = 5 * time.Second
	// jumpWait bounds how long a caller waits for the comparison that follows a jump of the clock.
	jumpWait = 250 * time.Millisecond
)

// Clock is safe for concurrent use. Its methods block only just after the node's clock has jumped.
type Clock struct {
	own     func() time.Time
	log     *slog.Logger
	started time.Time // the origin of offsets
	net     peers.Transport
	nodes   Directory

	state atomic.Pointer[state]
	wake  chan struct{}
	next  atomic.Pointer[chan struct{}] // closed after the next comparison; nil unless Run runs
}

// state is the immutable result of a comparison.
type state struct {
	span
	own      offset // of the node's clock
	alone    bool   // there is no other clock to compare with
	disputed offset // how far the clocks are apart, if no majority agrees
	saved    peers.SavedTime
}

// New returns a clock that has no bounds yet. own is the node's clock.
func New(own func() time.Time, log *slog.Logger) *Clock {
	c := &Clock{own: own, log: log, started: time.Now(), wake: make(chan struct{}, 1)}
	c.state.Store(&state{span: unknown})
	return c
}

func (c *Clock) uptime() offset { return millis(time.Since(c.started)) }

func (c *Clock) readOwn() (time.Time, offset) {
	own := c.own()
	return own, offset(own.UnixMilli()) - c.uptime()
}

// read returns the node's clock and the state to judge it by. After a jump it waits for a comparison, so
// that a change of all clocks takes effect at once.
func (c *Clock) read() (own time.Time, at offset, s *state) {
	own, at = c.readOwn()
	s = c.state.Load()
	next := c.next.Load()
	if s.alone || next == nil || s.confirms(at) || (at - s.own).within(Tolerance/2) {
		return own, at, s
	}
	c.CompareSoon()
	select {
	case <-*next:
	case <-time.After(jumpWait):
	}
	own, at = c.readOwn()
	return own, at, c.state.Load()
}

// Bounds returns a time that the cluster has reached, for deletions, and one that it has not passed, for
// timestamps. They are equal once a majority has agreed.
func (c *Clock) Bounds() (reached, now time.Time) {
	own, at, s := c.read()
	if s.alone {
		return own, own
	}
	timeOf := func(bound offset) time.Time {
		if (at - bound).within(Tolerance) {
			return own
		}
		return time.UnixMilli(int64(bound + c.uptime())) // own.Add would also shift the monotonic reading
	}
	if s.high == unknown.high {
		return timeOf(min(at, s.low)), timeOf(max(at, s.low))
	}
	return timeOf(s.low), timeOf(s.high)
}

// Reached is the first result of Bounds.
func (c *Clock) Reached() time.Time {
	reached, _ := c.Bounds()
	return reached
}

// Now is the second result of Bounds.
func (c *Clock) Now() time.Time {
	_, now := c.Bounds()
	return now
}

// isSystem reports whether the node's clock shows the operating system's time.
func (c *Clock) isSystem() bool {
	before, own, after := time.Now().UnixMilli(), c.own().UnixMilli(), time.Now().UnixMilli()
	return span{offset(min(before, after)), offset(max(before, after))}.distance(offset(own)) == 0
}

// SystemBounds is Bounds for what follows the operating system's clock even if a program has replaced
// the node's. The comparisons say nothing about that clock then, and it is returned unchanged.
func (c *Clock) SystemBounds() (reached, now time.Time) {
	if c.isSystem() {
		return c.Bounds()
	}
	now = time.Now()
	return now, now
}

// SystemNow is the second result of SystemBounds.
func (c *Clock) SystemNow() time.Time {
	_, now := c.SystemBounds()
	return now
}

// FileTime returns the latest time at which a local file with this modification time can have been written.
func (c *Clock) FileTime(modified time.Time) time.Time {
	_, _, s := c.read()
	if ms := modified.UnixMilli(); ms < s.saved.BehindUntil {
		return time.UnixMilli(min(ms+s.saved.BehindBy, s.saved.BehindUntil))
	}
	return modified
}

// Skew returns by how many milliseconds the node's clock is ahead of the cluster's time, and by how many the
// clocks differ if no majority agrees. Small amounts are 0.
func (c *Clock) Skew() (aheadMS, disputedMS int64) {
	_, at, s := c.read()
	if s.confirms(at) {
		return 0, int64(s.disputed)
	}
	return int64(s.ahead()), int64(s.disputed)
}

func (s *state) ahead() offset {
	if d := s.distance(s.own); !s.alone && !d.within(reportedSkew) {
		return d
	}
	return 0
}

// Saved returns what Attach needs after a restart. It changes about once per saveInterval.
func (c *Clock) Saved() peers.SavedTime { return c.state.Load().saved }
