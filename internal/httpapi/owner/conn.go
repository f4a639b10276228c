package owner

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/limits/fair"
)

const (
	// handshakeGrace is readGrace for the first request after a handshake, which takes round trips.
	handshakeGrace = time.Second
	// forgottenAfter is when an idle connection gives way even to a larger owner.
	forgottenAfter = 30 * time.Second
)

// A conn is a connection as a holder of a place.
type conn struct {
	net.Conn
	table *fair.Table

	binding         sync.Mutex
	member          *fair.Member // nil once it is closed
	place, newcomer fair.Hold    // it has one of them

	placed    atomic.Bool
	greeted   atomic.Bool               // the server has written to it
	leaving   atomic.Pointer[error]     // why it gives way
	firstByte atomic.Pointer[time.Time] // since the server last wrote

	mu        sync.Mutex
	running   map[*Request]struct{}
	served    bool // it has had a request
	idleSince time.Time
}

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && c.firstByte.Load() == nil {
		c.firstByte.Store(new(time.Now()))
	}
	return n, err
}

func (c *conn) Write(p []byte) (int, error) {
	c.greeted.Store(true)
	c.firstByte.Store(nil)
	return c.Conn.Write(p)
}

func (c *conn) Close() error {
	err := c.Conn.Close()
	c.binding.Lock()
	defer c.binding.Unlock()
	if c.member != nil {
		c.place.Release()
		c.newcomer.Release()
		c.member.Leave()
		c.member = nil
	}
	return err
}

// begin and end enclose a request's handler.
func (c *conn) begin(r *Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	afterHandshake := c.greeted.Load() && !c.served
	if first := c.firstByte.Load(); first != nil && !r.http2 && !afterHandshake {
		r.firstByte = *first
	}
	c.served = true
	c.running[r] = struct{}{}
	if cause := c.leaving.Load(); cause != nil {
		r.GiveWay(*cause)
	}
}

func (c *conn) end(r *Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.running, r)
	c.idleSince = time.Now()
	if c.leaving.Load() != nil {
		c.closeSoonLocked()
	}
}

// adopt counts the connection for a request's owner if it carries no other owner's, and gets it a place if it has
// none. It returns the request's client, or nil if the connection stays somebody else's.
func (c *conn) adopt(r *Request, id fair.Identity) *fair.Client {
	c.mu.Lock()
	alone := len(c.running) == 1
	c.mu.Unlock()
	c.binding.Lock()
	defer c.binding.Unlock()
	if c.member == nil {
		return nil
	}
	if c.member.Identity != id && alone && !r.sharesConnection() {
		before := c.member
		c.member = c.table.Join(id, c.GiveWay)
		c.place.Transfer(c.member.Client)
		c.newcomer.Transfer(c.member.Client)
		before.Leave()
	}
	needsPlace := !c.placed.Load() && c.leaving.Load() == nil
	if needsPlace && c.place.Seize(1) {
		c.placed.Store(true)
		c.newcomer.Release()
	}
	if c.member.Identity != id || r.sharesConnection() {
		return nil
	}
	return c.member.Client
}

// Standing implements fair.Holder. With requests it is that of the one that is least ready to give way.
func (c *conn) Standing(now time.Time) fair.Standing {
	c.mu.Lock()
	defer c.mu.Unlock()
	newcomer := !c.placed.Load()
	if len(c.running) == 0 {
		return c.idleStandingLocked(now.Sub(c.idleSince), newcomer)
	}
	all := fair.Standing{Idle: forgottenAfter, Stalled: true}
	for r := range c.running {
		one := r.connectionStanding(now, newcomer)
		all.Idle = min(all.Idle, one.Idle)
		all.Stalled = all.Stalled && one.Stalled
		all.Working = all.Working || one.Working
	}
	return all
}

func (c *conn) idleStandingLocked(idle time.Duration, newcomer bool) fair.Standing {
	grace := readGrace
	switch {
	case c.served && !newcomer:
		return fair.Standing{Idle: idle, Stalled: idle > forgottenAfter}
	case !c.served && c.greeted.Load():
		grace = handshakeGrace
	}
	if idle <= grace {
		return fair.Standing{Working: true} // its owner is not known yet, or its response is on its way
	}
	return fair.Standing{Idle: idle, Stalled: true}
}

// GiveWay implements fair.Holder.
func (c *conn) GiveWay(cause error) {
	c.leaving.Store(&cause)
	c.mu.Lock()
	defer c.mu.Unlock()
	for r := range c.running {
		r.GiveWay(cause)
	}
	c.closeSoonLocked()
}

// closeSoonLocked closes an idle connection, once the server has had the time to send the end of the last response.
func (c *conn) closeSoonLocked() {
	if len(c.running) > 0 {
		return
	}
	since := c.idleSince
	time.AfterFunc(lastWord-time.Since(since), func() {
		c.mu.Lock()
		stillIdle := len(c.running) == 0 && c.idleSince.Equal(since)
		c.mu.Unlock()
		if stillIdle {
			c.Close()
		}
	})
}
