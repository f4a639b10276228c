package clustertime

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/raftnet/peercall"
)

const (
	compareInterval = 5 * time.Second
	// While the node's clock is not confirmed, the pause doubles from minRetry to maxRetry.
	minRetry, maxRetry = 10 * time.Millisecond, time.Second
	requestTimeout     = time.Second
	startWait          = 2 * time.Second
	saveInterval       = 10 * time.Minute
	// firstContact is how long a node that has never compared its clock waits for a peer after its start.
	firstContact = 30 * time.Second
)

// Directory lists the other nodes. *peers.Directory is one.
type Directory interface {
	Peers() []int32
}

var clockCall = peercall.NewCall(peercall.KindClock, peercall.Empty(), peercall.JSON[reading]())

// A reading is a node's time, in Unix ms.
type reading struct {
	Own    int64 `json:"own"`
	Agreed int64 `json:"agreed,omitempty"` // the cluster's time; 0 while the node's bounds are apart
}

// Attach must be called before the network starts. saved is a result of Saved, or zero.
func (c *Clock) Attach(net peers.Transport, nodes Directory, saved peers.SavedTime) {
	c.net, c.nodes = net, nodes
	c.state.Store(&state{span: span{offset(saved.Reached), unknown.high}, own: offset(saved.Reached), saved: saved})
	clockCall.Handle(net, c.handleClock)
}

// handleClock returns this node's time, and the cluster's if this node knows it.
func (c *Clock) handleClock(int32, peercall.None) (reading, error) {
	r := reading{Own: c.own().UnixMilli()}
	s := c.state.Load()
	if s.confirms(s.low) {
		r.Agreed = int64(s.low + c.uptime())
	}
	return r, nil
}

// CompareSoon makes Run compare the clocks. It does not block.
func (c *Clock) CompareSoon() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// Run compares the clocks until ctx ends. It closes ready after the first comparison. If the clock
// is behind the saved time, it first gives the peers startWait to respond.
func (c *Clock) Run(ctx context.Context, ready chan<- struct{}) {
	began, started := time.Now(), sync.OnceFunc(func() { close(ready) })
	defer started()
	c.next.Store(new(make(chan struct{})))
	defer func() { close(*c.next.Swap(nil)) }()
	for retry := minRetry; ctx.Err() == nil; retry = min(2*retry, maxRetry) {
		next := make(chan struct{})
		done, old := c.next.Swap(&next), c.state.Load()
		s := c.compare(ctx, old)
		c.state.Store(s)
		close(*done)
		c.logChange(old, s)
		if s.high != unknown.high || s.ahead() == 0 || time.Since(began) >= startWait {
			started()
		}

		if !(s.own - old.own).within(Tolerance) {
			retry = minRetry // the other clocks may be about to follow
		}
		pause := retry
		if s.alone || s.confirms(s.own) && s.disputed == 0 {
			pause = compareInterval
		}
		select {
		case <-ctx.Done():
		case <-c.wake:
		case <-time.After(pause):
		}
	}
}

// compare reads all clocks at once. It keeps no reading, so clocks that are wrong at different times never
// form a majority.
func (c *Clock) compare(ctx context.Context, old *state) *state {
	known := c.nodes.Peers()
	reachable := slices.DeleteFunc(slices.Clone(known), func(id int32) bool { return !c.net.Alive(id) })
	before := c.uptime()
	ms := offset(c.own().UnixMilli())
	own := span{ms - c.uptime(), ms - before}

	s := &state{span: old.span, own: own.low, saved: old.saved}
	neverMet := len(reachable) == 0 && old.span == unknown && (old.alone || before >= millis(firstContact))
	if len(known) == 0 || neverMet {
		s.span, s.alone = unknown, true
		return s
	}
	clocks := append(c.readPeers(ctx, reachable, s.own), own)
	if need := quorum(len(known)+1, len(reachable)+1); len(clocks) >= need {
		agreed, apart := agree(clocks, need)
		s.span = span{agreed.clamp(s.low), agreed.clamp(s.high)}
		if !apart.within(reportedSkew) {
			s.disputed = apart
		}
	} else if late := s.own - s.low; s.high == unknown.high && s.span != unknown && late > millis(2*saveInterval) && before >= millis(firstContact) {
		s.disputed = late // no peer has confirmed the time since the start
	}
	c.updateSaved(s)
	return s
}

// readPeers returns the clocks of the nodes that respond in time.
func (c *Clock) readPeers(ctx context.Context, nodes []int32, own offset) []span {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	clocks := make([]span, len(nodes))
	var wg sync.WaitGroup
	for i, node := range nodes {
		wg.Go(func() {
			sent := c.uptime()
			clocks[i] = unknown
			r, err := clockCall.Do(ctx, c.net, node, peercall.None{})
			if err == nil {
				clocks[i] = r.clock(sent, c.uptime(), own)
			}
		})
	}
	wg.Wait()
	return slices.DeleteFunc(clocks, func(s span) bool { return s == unknown })
}

// clock returns a peer's clock, which it read between two uptimes, or unknown if the reading is out of range.
// A peer whose clock has jumped can still confirm this node's with the time that was agreed before.
func (r reading) clock(sent, received, own offset) span {
	const limit = 1 << 55 // a million years, far from an overflow
	if min(r.Own, r.Agreed) < -limit || max(r.Own, r.Agreed) > limit {
		return unknown
	}
	spanOf := func(ms int64) span { return span{offset(ms) - received, offset(ms) - sent} }
	if r.Agreed != 0 && !spanOf(r.Own).confirms(own) && spanOf(r.Agreed).confirms(own) {
		return spanOf(r.Agreed)
	}
	return spanOf(r.Own)
}

func (c *Clock) updateSaved(s *state) {
	if s.span == unknown {
		return
	}
	reached, saved := s.low+c.uptime(), &s.saved
	if age := reached - offset(saved.Reached); age < -millis(Tolerance) || age > millis(saveInterval) {
		saved.Reached = int64(reached)
	}
	behind := -s.ahead()
	covered := int64(behind) <= saved.BehindBy && int64(reached+millis(compareInterval)) <= saved.BehindUntil
	if behind > 0 && !covered && c.isSystem() {
		saved.BehindBy, saved.BehindUntil = max(saved.BehindBy, int64(behind+millis(Tolerance))), int64(reached+millis(saveInterval))
	}
}

func (c *Clock) logChange(old, s *state) {
	switch was, is := old.ahead(), s.ahead(); {
	case was == 0 && is != 0:
		c.log.Warn("this node's clock is off; using the cluster's time", "do", "fix time synchronisation on this machine", "seconds_ahead", int64(is)/1000)
	case was != 0 && is == 0:
		c.log.Info("this node's clock agrees with the cluster's time again")
	}
}
