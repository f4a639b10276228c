package kafka

import (
	"context"
	"time"

	"github.com/raftsman/raftsman/internal/limits/fair"
)

// The memory of responses is a pool that owners share (package fair). A fetch reads as much as it is granted,
// less the fuller the pool is. It pays for a larger batch before that is loaded, and waits for its turn if need
// be. Other responses are counted when they are complete.

const (
	// A fetch gets a 64th of what is free, because its client may not read it for a minute.
	fetchShare = 64
	fetchPiece = 64 << 10 // but at least this
	// memoryWait is how long a fetch waits for room for a batch, whatever its max_wait. Its client's next
	// fetch takes over its place in the line.
	memoryWait = 2 * time.Second
)

// A grant is the response memory of a fetch that is not answered yet.
type grant struct {
	x     *exchange
	held  int
	needs int // the size of a batch for which the last read had no room, or 0
}

// begin takes memory for a read of up to maxBytes without waiting, and returns how much may be read.
func (g *grant) begin(maxBytes int) int {
	share := max(g.x.conn.srv.responses.Free()/fetchShare, fetchPiece)
	g.take(int(min(int64(maxBytes), share)))
	g.needs = 0
	return min(g.held, maxBytes)
}

// take raises what is held to size, if that needs no wait.
func (g *grant) take(size int) bool {
	if size > g.held && g.x.memory.Try(int64(size-g.held)) {
		g.held = size
	}
	return size <= g.held
}

// room is Reading.Room.
func (g *grant) room(size int) bool {
	ok := g.take(size)
	if !ok && g.needs == 0 {
		g.needs = size
	}
	return ok
}

// settle corrects the grant to what is held in the end.
func (g *grant) settle(size int) {
	if size != g.held {
		g.x.memory.Resize(int64(size))
		g.held = size
	}
}

// await waits for room for the batch that did not fit, and reports whether it has that. Nothing must be held.
func (g *grant) await() bool {
	c := g.x.conn
	ctx, cancel := context.WithTimeout(c.open, memoryWait)
	defer cancel()
	c.inLineSince.CompareAndSwap(0, c.srv.uptime())
	since := c.srv.began.Add(time.Duration(c.inLineSince.Load()))
	if g.x.memory.WaitAgain(ctx, int64(g.needs), since) != nil {
		return false
	}
	c.inLineSince.Store(0)
	g.held = g.needs
	return true
}

// unsent is an exchange as the holder of its response's memory.
type unsent exchange

// Standing implements fair.Holder.
func (u *unsent) Standing(now time.Time) fair.Standing {
	s, answered := u.conn.srv, u.answered.Load()
	age := s.since(answered, now)
	if answered == 0 || age < s.opts.Limits.holdGrace() {
		return fair.Standing{Working: true}
	}
	return fair.Standing{Idle: age, Stalled: u.conn.unread.Load()}
}

// GiveWay implements fair.Holder.
func (u *unsent) GiveWay(cause error) {
	if u.memory.Held() > 0 {
		u.conn.abort(cause)
	}
}
