package raftnet

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/storage/identity"
)

const handshakeTimeout = 5 * time.Second

// accept takes connections until the listener is closed.
func (n *Net) accept() {
	backoff := pace.Backoff{Min: 5 * time.Millisecond, Max: time.Second}
	for {
		nc, err := n.opts.Listener.Accept()
		if err != nil {
			if n.ctx.Err() != nil {
				return
			}
			jobs.Connections.Note(n.opts.Board, n, err)
			n.opts.Logger.Warn("can't accept a peer's connection", "err", err)
			if pace.Sleep(n.ctx, backoff.Next()) != nil {
				return
			}
			continue
		}
		backoff.Reset()
		host := hostOf(nc)
		if !n.door.enter(host) {
			nc.Close()
			if n.door.mayTell(host, time.Now()) {
				n.opts.Logger.Warn("too many handshakes on the peer port; closing some connections",
					"remote", nc.RemoteAddr(), "limit", maxHandshakes, "limit_per_address", maxHostHandshakes)
			}
			continue
		}
		ok := n.spawn(func() { n.serve(nc, func() { n.door.leave(host) }) })
		if !ok {
			nc.Close()
			n.door.leave(host)
		}
	}
}

// serve shakes hands and then handles requests until the connection breaks.
func (n *Net) serve(nc net.Conn, shaken func()) {
	if !n.opts.Healthy() {
		shaken()
		nc.Close()
		return
	}
	h, err := n.welcome(nc)
	var c *conn
	if err == nil && h.class != Lane {
		c = newConn(nc, h.class, h.slot, h.from.NodeID, h.from.Incarnation, n.metrics, n.opts.Witness)
		err = n.admit(c, h.from)
	}
	shaken()
	if err != nil {
		n.turnedDown(nc, err) // first, so that a client's next connection cannot take this one's log line
		nc.Close()
		return
	}
	if h.class == Lane {
		n.acceptLane(nc, h)
		return
	}
	c.loaded = &n.loaded
	p, known := n.knownPeer(c.node)
	if known && c.class == Control {
		p.kick() // it is there, so it can be reached
	}
	if known && c.class == Bulk { // segments travel in replies
		c.write = func() error { return newLaneWriter(p, c).run(p.ctx) }
	}
	s := &server{n: n, c: c, bulk: make(map[byte]*pool)}
	if c.class == Data {
		c.in = newDataReader(s, nc)
	}
	err = c.run(s.keep, s.handle)
	n.forgetAccepted(c)
	n.opts.Logger.Debug("a peer's connection ended", "node", c.node, "class", c.class, "err", err)
}

// welcome is the acceptor's side of the handshake.
func (n *Net) welcome(nc net.Conn) (hello, error) {
	nc.SetDeadline(time.Now().Add(handshakeTimeout))
	stop := context.AfterFunc(n.ctx, func() { nc.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	h, err := readHello(nc)
	if err != nil {
		return h, err
	}
	version, reason := judge(h, n.opts.Identity, n.opts.CheckPeer)
	if err := checkCertificate(nc, h.from.NodeID); err != nil {
		reason = err.Error()
	}
	a := answer{version: version, lowest: lowestVersion, from: n.opts.Identity, life: n.life, reason: reason}
	if reason != "" {
		a.version, a.status = protocolVersion, statusRefused
	} else {
		n.opts.Witness.Met(h.from.NodeID, h.greeting.Run)
		n.opts.Witness.Check(h.from.NodeID, h.greeting.Claims)
		a.greeting = n.opts.Witness.Greet(h.from.NodeID)
	}
	if _, err := nc.Write(a.encode()); err != nil {
		return h, err
	}
	if reason != "" {
		return h, &refusedError{reason}
	}
	if err := nc.SetDeadline(time.Time{}); err != nil {
		return h, err
	}
	n.heard(h)
	return h, nil
}

// admit notes an accepted connection and breaks those that it replaces.
func (n *Net) admit(c *conn, from identity.Identity) error {
	var old []*conn
	n.mu.Lock()
	if n.closed {
		n.mu.Unlock()
		return ErrClosed
	}
	for o := range n.accepted {
		if o.node == from.NodeID && (o.incarnation != from.Incarnation || o.class == c.class && o.slot == c.slot) {
			old = append(old, o)
			delete(n.accepted, o)
		}
	}
	n.accepted[c] = struct{}{}
	n.mu.Unlock()
	for _, o := range old {
		o.fail(errors.New("replaced by a newer connection"))
	}
	return nil
}

func (n *Net) forgetAccepted(c *conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.accepted, c)
}
