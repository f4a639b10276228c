package raftnet

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

// TCP keeps no more in flight than its send buffer holds, which Linux limits to 4 MiB. On a long link, a
// Data or Bulk connection therefore opens lanes: further TCP connections that carry parts of its byte stream.
// The stream keeps its order, and breaks as a whole. doc.go has the format, and docs/adr/0089 the reasons.

const (
	// maxLanes includes the connection itself, which is the lane with the id 0.
	maxLanes = 16
	// laneBytes in flight are a reason for more lanes. That is well below what the kernel allows, so a
	// connection at its limit shows it.
	laneBytes = 1 << 20
	// A section is a batch of whole frames, in chunks of chunkBytes. Only the last one may be smaller.
	chunkBytes = 64 << 10
	maxChunks  = (MaxPayload + maxBatchBytes) / chunkBytes
	// bulkSlot stands in a lane's hello for the Bulk connection that the lane's acceptor has dialled.
	bulkSlot = 255
	// warmUpBytes open TCP's windows until a new lane carries a chunk in one round trip.
	warmUpBytes = 2 * chunkBytes
)

// A lane is an open connection of the class Lane.
type lane struct {
	nc net.Conn
	in io.Reader // where the acceptor reads nc
}

// addLane makes the connection the owner of a lane. The caller closes a lane that is refused.
func (c *conn) addLane(id uint64, l lane) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, taken := c.lanes[id]
	switch {
	case c.calls == nil:
		return fmt.Errorf("%w: node %d: %v", ErrBroken, c.node, c.err)
	case id == 0 || taken:
		return fmt.Errorf("the lane id %d is in use", id)
	case len(c.lanes) >= 2*maxLanes: // the dialler may have given up some that were accepted
		return errors.New("too many lanes")
	}
	if c.lanes == nil {
		c.lanes = make(map[uint64]lane)
	}
	c.lanes[id] = l
	c.m.lanes.Inc()
	return nil
}

func (c *conn) laneReader(id uint64) (io.Reader, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l, ok := c.lanes[id]
	return l.in, ok
}

func (c *conn) closeLanes() {
	c.mu.Lock()
	lanes := c.lanes
	c.lanes = nil
	c.mu.Unlock()
	for _, l := range lanes {
		l.nc.Close()
		c.m.lanes.Dec()
	}
}

// dialLane opens a lane for a connection, which owns it afterwards.
func (p *peer) dialLane(ctx context.Context, c *conn, id uint64) (net.Conn, error) {
	slot := c.slot
	if c.class == Bulk {
		slot = bulkSlot
	}
	nc, _, err := p.connect(ctx, Lane, slot)
	if err != nil {
		return nil, err
	}
	err = p.n.bounded(ctx, nc, func() error { return offerLane(nc, id) })
	if err == nil {
		err = c.addLane(id, lane{nc: nc})
	}
	if err != nil {
		nc.Close()
		return nil, err
	}
	return nc, nil
}

func offerLane(nc net.Conn, id uint64) error {
	offer := make([]byte, 8+warmUpBytes)
	binary.BigEndian.PutUint64(offer, id)
	if _, err := nc.Write(offer); err != nil {
		return err
	}
	_, err := io.ReadFull(nc, offer[:1])
	return err
}

// acceptLane hands a lane to the connection that its hello names, or closes it.
func (n *Net) acceptLane(nc net.Conn, h hello) {
	err := n.joinLane(nc, h)
	if err != nil {
		nc.Close()
		n.opts.Logger.Debug("a peer's lane was not accepted", "node", h.from.NodeID, "err", err)
	}
}

func (n *Net) joinLane(nc net.Conn, h hello) error {
	c, in := n.acceptedData(h), io.Reader(nc)
	if h.slot == bulkSlot {
		c = n.dialledBulk(h)
	}
	if c == nil {
		return errors.New("its connection is gone")
	}
	if c.class == Data {
		in = newDataReader(&server{n: n, c: c}, nc)
	}
	var id [8]byte
	err := n.bounded(n.ctx, nc, func() error {
		if _, err := io.ReadFull(nc, id[:]); err != nil {
			return err
		}
		_, err := io.CopyN(io.Discard, nc, warmUpBytes)
		return err
	})
	if err != nil {
		return err
	}
	if err := c.addLane(binary.BigEndian.Uint64(id[:]), lane{nc: nc, in: in}); err != nil {
		return err
	}
	_, err = nc.Write([]byte{0})
	return err
}

func (n *Net) acceptedData(h hello) *conn {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.accepted {
		sameDialler := c.node == h.from.NodeID && c.incarnation == h.from.Incarnation
		if sameDialler && c.class == Data && c.slot == h.slot {
			return c
		}
	}
	return nil
}

func (n *Net) dialledBulk(h hello) *conn {
	p, known := n.knownPeer(h.from.NodeID)
	if !known {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.bulk == nil || p.bulk.incarnation != h.from.Incarnation {
		return nil
	}
	return p.bulk
}

// bounded runs a step that uses nc, and interrupts it after DataTimeout or when ctx ends.
func (n *Net) bounded(ctx context.Context, nc net.Conn, step func() error) error {
	ctx, cancel := context.WithTimeout(ctx, n.opts.DataTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { nc.SetDeadline(time.Unix(1, 0)) })
	err := step()
	if !stop() {
		return context.Cause(ctx)
	}
	return err
}
