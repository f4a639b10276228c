package kafka

import (
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/limits/fair"
)

// The memory of requests is a pool that owners share (package fair). A request is charged as its bytes
// arrive. Requests that are half read could fill the pool and wait for each other, so when half of it is
// in use, a request takes all that it still needs at once.

// freeRequest is the size up to which one request of a connection is not counted: no more than the
// connection's read buffer takes anyway. So Metadata never waits for somebody's large Produce.
const freeRequest = readBuffer

// A lease is a request's memory. It is given back when the last user has let go: the connection, and each
// batch that is under way. A nil lease is that of a request that is not counted.
type lease struct {
	memory fair.Hold
	conn   *conn
	refs   atomic.Int64

	state atomic.Int32
	since atomic.Int64           // Server.uptime when the state began
	yield atomic.Pointer[func()] // frees the memory, and spares the connection
}

// The states of a lease.
const (
	leaseWorking  int32 = iota // it waits for memory, or its batches for their commit
	leaseArriving              // it waits for the client's bytes
	leaseWaiting               // the request is complete, and waits for something of its own
)

// newLease returns an empty lease for the request that the reader has reserved, or nil if that is free.
func (c *conn) newLease(size int) *lease {
	isFree := size <= freeRequest && c.queue.unanswered() == 1
	if isFree || c.login.caller.Load() == nil { // admit has bounded the latter
		return nil
	}
	l := &lease{conn: c}
	l.memory = c.srv.requests.Hold(c.client(), l)
	l.refs.Store(1)
	return l
}

// cover pays for a request of size bytes up to want, of which paid are paid for. It returns how many are then.
func (l *lease) cover(paid, want, size int) (int, error) {
	if l == nil {
		return want, nil
	}
	c, pool, step := l.conn, l.conn.srv.requests, int64(want-paid)
	mayStep := want == size || pool.Free()-step >= pool.Size()/2
	if mayStep && l.memory.Try(step) {
		if paid == 0 {
			l.enter(leaseArriving)
		}
		return want, nil
	}
	l.enter(leaseWorking)
	c.expectNothing()
	if l.memory.Wait(c.open, int64(size-paid)) != nil {
		return paid, errStopped
	}
	c.expectBytes()
	l.enter(leaseArriving)
	return size, nil
}

func (l *lease) enter(state int32) {
	if l != nil {
		l.since.Store(l.conn.srv.uptime())
		l.state.Store(state)
	}
}

// onGiveWay sets what ends the request's wait when another owner needs its memory. It is called once at most.
// Without it, or if that does not free the memory, the connection is closed.
func (l *lease) onGiveWay(yield func()) {
	if l != nil {
		l.yield.Store(&yield)
	}
}

// Standing implements fair.Holder.
func (l *lease) Standing(now time.Time) fair.Standing {
	s, state := l.conn.srv, l.state.Load()
	age := s.since(l.since.Load(), now)
	unread := l.conn.unread.Load() // then even a committed batch is held until its client reads
	if state == leaseWorking && !unread || age < s.opts.Limits.holdGrace() {
		return fair.Standing{Working: true}
	}
	silent := state == leaseArriving && l.conn.silence(now) > s.opts.Limits.ContendedTimeout
	return fair.Standing{Idle: age, Stalled: silent || unread}
}

// GiveWay implements fair.Holder.
func (l *lease) GiveWay(cause error) {
	cannot := l.refs.Load() == 0 || l.state.Load() == leaseWorking && !l.conn.unread.Load()
	if cannot {
		return
	}
	if yield := l.yield.Swap(nil); yield != nil {
		(*yield)()
	} else {
		l.conn.abort(cause)
	}
}

func (l *lease) hold() {
	if l != nil {
		l.refs.Add(1)
	}
}

func (l *lease) drop() {
	if l != nil && l.refs.Add(-1) == 0 {
		l.memory.Release()
	}
}
