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
	farthest  atomic.Int64 // see LongestRoundTrip
	late      atomic.Int64 // moving average of how late ticks run
}

// slackSteps is how many round trips or durable writes one step of an election may take.
const slackSteps = 4

// measure is called by ticks, which runs so much later than it was due.
func (n *Net) measure(late time.Duration) {
	var rtt, farthest time.Duration
	for _, p := range n.allPeers() {
		p.mu.Lock()
		if p.up {
			rtt = max(rtt, min(p.rtt, slowMost))
			farthest = max(farthest, p.roundTrip.Load())
		}
		p.mu.Unlock()
	}
	d := &n.delays
	d.rtt.Store(int64(rtt))
	d.farthest.Store(int64(farthest))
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

// loadTime is when a node last sent or received so much at once that pings may queue behind it.
type loadTime struct{ at atomic.Pointer[time.Time] }

// note does nothing on a nil loadTime.
func (l *loadTime) note(bytes int) {
	if l != nil && bytes >= chunkBytes {
		l.at.Store(new(time.Now()))
	}
}

// recent reports whether a queue may be left of it.
func (l *loadTime) recent(now time.Time) bool {
	const drained = 5 * time.Second
	at := l.at.Load()
	return at != nil && now.Sub(*at) < drained
}

// noteRoundTripLocked does not take the queue of a saturated link for distance.
func (p *peer) noteRoundTripLocked(took time.Duration, now time.Time) {
	if p.n.loaded.recent(now) {
		p.roundTrip.NoteLoaded(took)
	} else {
		p.roundTrip.Note(took)
	}
}

// LongestRoundTrip is the longest RoundTrip to a peer that is up.
func (n *Net) LongestRoundTrip() time.Duration { return time.Duration(n.delays.farthest.Load()) }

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
