package raftnet

import (
	"io"
	"slices"
	"time"
)

// probe sends a ping on a Data connection, and fails the connection when it has
// been silent although something waits for an answer: pings on the Control
// connection do not show that this one leads anywhere. A firewall may have
// forgotten it, and then TCP itself would go on sending for a quarter of an hour.
//
// A raft that is busy answers late, but its node answers pings meanwhile. The first probe of a
// connection, and some later ones, are larger than any packet: a wrong MTU passes small ones.
func (c *conn) probe(p *peer, now time.Time) (dead bool) {
	n := p.n
	patience := probePatience * n.opts.PingTimeout
	heard := epoch.Add(time.Duration(c.heard.Load()))
	if c.waitsSince(now.Add(-patience)) && now.Sub(heard) > patience {
		return true
	}
	if now.Sub(c.probed) < n.opts.PingTimeout {
		return false
	}
	c.probed = now
	id := n.nextID.Add(1)
	payload, sent := padding[:8], probe{}
	if now.Sub(c.probedFull) >= fullProbeEvery*n.opts.PingTimeout {
		c.probedFull, payload, sent = now, padding[:], probe{p, c}
	}
	f, err := simpleFrame(kindPing, 0, id, 0, 0, payload)
	if err != nil {
		return false
	}
	c.mu.Lock()
	if c.calls != nil {
		c.calls[id] = call{p: sent, at: now}
	}
	c.mu.Unlock()
	if c.out.push(f, failFull, nil) != nil { // what fills the queue waits for answers too
		c.take(id)
		f.release()
	}
	return false
}

// probePatience is how many PingTimeouts a Data connection may be silent.
const probePatience = 5

// fullProbeEvery is how many PingTimeouts pass between full-size probes.
const fullProbeEvery = 10

// padding is the payload of a full-size probe, which exceeds a jumbo frame.
var padding [10 << 10]byte

// probe is a ping that waits for its reply. Its fields are set if it is full-size.
type probe struct {
	p *peer
	c *conn
}

func (probe) keeps() bool { return false }

func (r probe) resolve(_ []byte, err error) {
	if err == nil && r.p != nil {
		r.p.lapsed.Store(nil)
		r.p.setImpaired(r.c, false)
	}
}

// noteLapse is called with a peer's Data connections when its pongs have stopped. Under a wrong MTU,
// a large message blocks the pings of each new Control connection. All connections are then replaced
// before probe finds one silent, so their silence is added up until a full-size probe is answered.
func (p *peer) noteLapse(conns []*conn, now time.Time) {
	since := p.lapsed.Load()
	if since == nil {
		first := now
		for _, c := range conns {
			if heard := epoch.Add(time.Duration(c.heard.Load())); heard.Before(first) {
				first = heard
			}
		}
		p.lapsed.Store(&first)
		return // the peer may be down
	}
	if now.Sub(*since) > probePatience*p.n.opts.PingTimeout {
		for _, c := range conns {
			p.setImpaired(c, true)
		}
	}
}

// setImpaired notes whether the slot of a Data connection fails to carry data.
func (p *peer) setImpaired(c *conn, is bool) {
	switch was := p.slots[1+c.slot].impaired.Swap(is); {
	case is && !was:
		p.n.opts.Logger.Warn("a peer responds to pings, but data does not get through", "do", "check the MTU and the firewalls on the path", "node", p.node)
	case was && !is:
		p.n.opts.Logger.Info("data gets through to the peer again", "node", p.node)
	}
}

// carries reports whether the peer is up and data gets through to it.
func (p *peer) carries() bool {
	return p.alive() && !slices.ContainsFunc(p.slots, func(s *slot) bool { return s.impaired.Load() })
}

// dataReader reads an accepted Data connection, and tells the dialler now and then that
// bytes come: on a slow link its pings wait behind its appends, and it would take the
// connection for silent.
type dataReader struct {
	s    *server
	from io.Reader // the connection, or one of its lanes
	told time.Time
}

func newDataReader(s *server, from io.Reader) *dataReader {
	return &dataReader{s: s, from: from, told: time.Now()}
}

func (r *dataReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	if now := time.Now(); n > 0 && now.Sub(r.told) > tellEvery*r.s.n.opts.PingTimeout {
		r.told = now
		r.s.pong(header{}, nil) // no request has the id 0
	}
	return n, err
}

// tellEvery is how many PingTimeouts pass before the dialler is told again: fewer than
// probePatience.
const tellEvery = 2

// waitsSince says whether a request was sent before then that has no answer.
func (c *conn) waitsSince(then time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, call := range c.calls {
		if call.at.Before(then) {
			return true
		}
	}
	return false
}
