package raftnet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"syscall"
	"time"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/storage/identity"
)

const (
	minRedial = 50 * time.Millisecond
	maxRedial = time.Second
)

// keep keeps one slot connected until the peer is closed.
func (p *peer) keep(s *slot) {
	var delay time.Duration
	var lastBreak time.Time
	for first := true; p.ctx.Err() == nil; first = false {
		c, err := p.dial(s.class, s.index)
		if first && s.class == Control {
			close(p.dialled)
		}
		if err != nil {
			if s.class == Control {
				p.down(fmt.Sprintf("connection broke or could not be made: %v", err))
			}
			delay = min(max(2*delay, minRedial), maxRedial)
			if p.pause(s, delay) {
				delay = 0
			}
			continue
		}
		delay = 0
		p.unclosed.Store(true)
		p.stopped.Store(false)
		if p.attach(s, c) {
			if errors.Is(c.run(c.keepReply, c.handleReply), io.EOF) {
				p.unclosed.Store(false)
			}
			p.detach(s)
		}
		// One redial at once; a connection that keeps breaking is paced.
		if time.Since(lastBreak) < 5*minRedial {
			p.pause(s, minRedial)
		}
		lastBreak = time.Now()
	}
}

// pause waits, with jitter; it returns true if the slot was kicked.
func (p *peer) pause(s *slot, d time.Duration) bool {
	t := time.NewTimer(d/2 + rand.N(d))
	defer t.Stop()
	select {
	case <-t.C:
		return false
	case <-s.kick:
		return true
	case <-p.ctx.Done():
		return false
	}
}

// kick has all unconnected slots try again at once.
func (p *peer) kick() {
	for _, s := range p.slots {
		select {
		case s.kick <- struct{}{}:
		default:
		}
	}
}

// dial opens a connection and shakes hands.
func (p *peer) dial(class Class, slot byte) (*conn, error) {
	c, err := p.tryDial(class, slot)
	if p.mu.Lock(); p.up && class != Control {
		p.undialled[class].note(err, time.Now())
	}
	p.mu.Unlock()
	p.portClosed.Store(errors.Is(err, syscall.ECONNREFUSED))
	if p.portClosed.Load() && !p.unclosed.Load() {
		p.stopped.Store(true)
	}
	p.n.metrics.countDial(err)
	if refused, ok := errors.AsType[*refusedError](err); ok {
		p.noteRefusal(refused.reason)
	} else if err == nil {
		p.noteRefusal("")
	}
	return c, err
}

// noteRefusal logs a reason once, until it changes.
func (p *peer) noteRefusal(reason string) {
	p.mu.Lock()
	fresh := reason != p.refusal
	p.refusal = reason
	p.mu.Unlock()
	if fresh && reason != "" {
		p.n.opts.Logger.Warn("a peer refuses this node", "do", "check --peer-advertise and --cluster of both nodes, or decommission the node if it was replaced", "node", p.node, "reason", reason)
	}
}

func (p *peer) tryDial(class Class, slot byte) (*conn, error) {
	o := &p.n.opts
	nc, a, err := p.connect(p.ctx, class, slot)
	if err != nil {
		return nil, err
	}
	if class == Control {
		p.meet(a.life)
	}
	c := newConn(nc, class, slot, p.node, a.from.Incarnation, p.n.metrics, o.Witness)
	c.loaded = &p.n.loaded
	if class == Data { // more connections queue no more for a peer than two do
		c.out.limit = 2 * dataQueueBytes / max(o.DataConns, 2)
		c.write = func() error { return newLaneWriter(p, c).run(p.ctx) }
	}
	return c, nil
}

// connect opens a TCP connection and shakes hands.
func (p *peer) connect(ctx context.Context, class Class, slot byte) (net.Conn, answer, error) {
	o := &p.n.opts
	addr, ok := o.Resolver.PeerAddr(p.node)
	if !ok {
		return nil, answer{}, fmt.Errorf("%w: no address of node %d is known", ErrUnknownNode, p.node)
	}
	// After two timeouts an attempt allows for a round trip that is longer than PingTimeout.
	limit := o.PingTimeout
	if p.timeouts.Load()%3 == 2 {
		limit = max(limit, handshakeTimeout)
	}
	withTimeout := dial.WithTimeout
	select {
	case <-p.dialled:
		if class == Control { // its failure marks the peer as down, which must not wait for DNS
			withTimeout = context.WithTimeout
		}
	default:
	}
	dialling, stop := withTimeout(ctx, limit)
	defer stop()
	nc, err := o.Dial(dialling, addr)
	if err != nil {
		if dialling.Err() != nil && class == Control {
			p.timeouts.Add(1)
		}
		return nil, answer{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	a, err := p.shakeHands(ctx, nc, class, slot)
	if err != nil {
		nc.Close()
		return nil, answer{}, fmt.Errorf("handshake with %s: %w", addr, err)
	}
	return nc, a, nil
}

func (p *peer) shakeHands(ctx context.Context, nc net.Conn, class Class, slot byte) (answer, error) {
	o := &p.n.opts
	stop := context.AfterFunc(ctx, func() { nc.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	h := hello{version: protocolVersion, lowest: lowestVersion, from: o.Identity, target: p.node, class: class, slot: slot, level: int(p.n.level.Load())}
	h.greeting = o.Witness.Greet(p.node)
	if err := checkCertificate(nc, p.node); err != nil {
		return answer{}, &refusedError{err.Error()}
	}
	if _, err := nc.Write(h.encode()); err != nil {
		return answer{}, err
	}
	a, err := readAnswer(nc)
	if err != nil {
		return answer{}, err
	}
	if err := judgeAnswer(a, o.Identity, p.node, o.CheckPeer); err != nil {
		return answer{}, err
	}
	o.Witness.Met(p.node, a.greeting.Run)
	o.Witness.Check(p.node, a.greeting.Claims)
	if !stop() {
		return answer{}, ctx.Err()
	}
	return a, nil
}

// Ask asks at the other end of nc which process serves there, and becomes no peer of
// it. life tells that process from all others, as Net.Life does.
func Ask(nc net.Conn, self identity.Identity) (who identity.Identity, life uint64, err error) {
	// A node refuses whoever has its own id, and says all the same who it is.
	h := hello{version: protocolVersion, lowest: lowestVersion, from: self, target: self.NodeID}
	if _, err := nc.Write(h.encode()); err != nil {
		return who, 0, err
	}
	a, err := readAnswer(nc)
	return a.from, a.life, err
}
