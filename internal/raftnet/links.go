package raftnet

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"
)

// delays are measured at each tick.
type delays struct {
	rtt, disk atomic.Int64
	late      atomic.Int64 // moving average of how late ticks run
}

// slackSteps is how many round trips or durable writes one step of an election may take.
const slackSteps = 4

// measure is called by ticks, which runs so much later than it was due.
func (n *Net) measure(late time.Duration) {
	var rtt time.Duration
	for _, p := range n.allPeers() {
		p.mu.Lock()
		if p.up {
			rtt = max(rtt, min(p.rtt, slowMost))
		}
		p.mu.Unlock()
	}
	d := &n.delays
	d.rtt.Store(int64(rtt))
	d.disk.Store(int64(n.opts.DiskDelay()))
	mean := d.late.Load()
	d.late.Store(mean + (int64(min(late, slowMost))-mean)/16)
}

// Delay is how long the last pong of the slowest peer took, up to a second.
func (n *Net) Delay() time.Duration { return time.Duration(n.delays.rtt.Load()) }

// Slack is what timeouts add for slow disks, slow links and busy nodes. It is a few
// milliseconds in a healthy cluster.
func (n *Net) Slack() time.Duration {
	return slackSteps * time.Duration(n.delays.rtt.Load()+n.delays.disk.Load())
}

// RoundTrip returns the time of a ping to a peer that did not queue, and whether the peer is up.
func (n *Net) RoundTrip(node int32) (roundTrip time.Duration, up bool) {
	p, ok := n.knownPeer(node)
	if !ok {
		return 0, false
	}
	return p.roundTrip.Load(), p.alive()
}

// Lateness is how long this process has lately waited for a processor when a timer fired.
func (n *Net) Lateness() time.Duration { return time.Duration(n.delays.late.Load()) }

// Carries reports whether a peer is up and data gets through to it.
func (n *Net) Carries(node int32) bool {
	p, ok := n.knownPeer(node)
	return ok && p.carries()
}

// Link is the way to a peer that is up.
type Link struct {
	Node     int32
	Impaired bool          // it answers pings, but data does not get through
	DialErr  error         // why new connections keep failing, which also counts as Impaired
	RTT      time.Duration // of the last pong
}

// Links returns the ways to all peers that are up, by node.
func (n *Net) Links() (links []Link) {
	for _, p := range n.allPeers() {
		p.mu.Lock()
		patience := probePatience * n.opts.PingTimeout
		up, rtt, dialErr := p.up, p.rtt, cmp.Or(p.undialled[Data].lasting(patience), p.undialled[Bulk].lasting(patience))
		p.mu.Unlock()
		if up {
			impaired := slices.ContainsFunc(p.slots, func(s *slot) bool { return s.impaired.Load() })
			links = append(links, Link{p.node, impaired || dialErr != nil, dialErr, rtt})
		}
	}
	slices.SortFunc(links, func(a, b Link) int { return cmp.Compare(a.Node, b.Node) })
	return links
}
