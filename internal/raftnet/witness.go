package raftnet

import (
	"context"
	"encoding/binary"

	"github.com/raftsman/raftsman/internal/storage/lineage"
)

// Witness exchanges disk marks with the peers, so that a node whose disk was rolled back
// finds out before it takes part in anything. See package lineage.
type Witness interface {
	// Mark returns this node's present mark, if it announces marks. It is called for
	// every write to a connection.
	Mark() (lineage.Mark, bool)
	// Heard records a peer's mark. An error ends the connection.
	Heard(node int32, c lineage.Claim) error
	// Met records the run of a peer that shakes hands.
	Met(node int32, run uint64)
	// Greet returns what a peer is told in the handshake.
	Greet(node int32) lineage.Greeting
	// Check judges a peer's claims about this node. The connection is not used before it
	// returns, and it may block.
	Check(node int32, claims []lineage.Claim)
}

// noWitness is the Witness of a Net that has none.
type noWitness struct{}

func (noWitness) Mark() (lineage.Mark, bool)       { return lineage.Mark{}, false }
func (noWitness) Heard(int32, lineage.Claim) error { return nil }
func (noWitness) Met(int32, uint64)                {}
func (noWitness) Greet(int32) lineage.Greeting     { return lineage.Greeting{} }
func (noWitness) Check(int32, []lineage.Claim)     {}

const markLen = 3 * 8

func appendMark(b []byte, m lineage.Mark) []byte {
	for _, v := range [...]uint64{m.Era, m.Run, m.Position} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	return b
}

func (c *cursor) mark() lineage.Mark {
	return lineage.Mark{Era: c.u64(), Run: c.u64(), Position: c.u64()}
}

func appendGreeting(b []byte, g lineage.Greeting) []byte {
	b = append(binary.BigEndian.AppendUint64(b, g.Run), byte(len(g.Claims)))
	for _, c := range g.Claims {
		b = appendMark(appendStr8(b, c.Incarnation), c.Mark)
	}
	return b
}

// greeting reads the greeting of a handshake message, which may have none.
func (c *cursor) greeting() (g lineage.Greeting) {
	if len(c.b) < 8+1 {
		return g
	}
	g.Run = c.u64()
	for n := c.u8(); n > 0 && !c.bad; n-- {
		g.Claims = append(g.Claims, lineage.Claim{Incarnation: c.str8(), Mark: c.mark()})
	}
	return g
}

// markFrame returns a frame with this node's mark if that has changed since the last one
// on this connection, or nil. The writer puts it before the frames that it has taken from
// the queue, so whoever gets a vote or an acknowledgement also has a mark that covers it.
func (c *conn) markFrame() *frame {
	m, ok := c.witness.Mark()
	if !ok || m == c.marked {
		return nil
	}
	c.marked = m
	f := newFrame(markLen)
	f.scratch = appendMark(f.scratch, m)
	if err := f.finish(kindMark, flagOneWay, 0, 0, 0); err != nil {
		panic("BUG: a mark does not fit into a frame: " + err.Error())
	}
	return f
}

func (c *conn) hearMark(payload []byte) error {
	in := cursor{b: payload}
	m := in.mark()
	if err := in.err(); err != nil {
		return err
	}
	return c.witness.Heard(c.node, lineage.Claim{Incarnation: c.incarnation, Mark: m})
}

// AwaitFirstDials returns when each known peer has been dialled once, successfully or not,
// or when ctx ends. A dial takes at most Options.PingTimeout, plus a look-up and Witness.Check.
func (n *Net) AwaitFirstDials(ctx context.Context) {
	for _, p := range n.allPeers() {
		select {
		case <-p.dialled:
		case <-p.ctx.Done():
		case <-ctx.Done():
		}
	}
}
