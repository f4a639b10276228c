package kafka

import (
	"errors"
	"time"

	"github.com/raftsman/raftsman/internal/budget"
)

// A connection is stalled while the server has waited for more than a tenth of Limits.LoginTimeout
// for the next step of its login, its first request, or minProgress more bytes of a request. When there
// is no room for a new connection, it takes the place of the one that has been stalled longest.

// connectionBytes is the estimated memory of a connection: its read buffer and two goroutines.
const connectionBytes = 32 << 10

// minProgress is how many bytes tell a slow link from a stalled request.
const minProgress = 1 << 10

var errDisplaced = errors.New("the connection had stalled, and a new one needed its place")

// expectBytes notes that the server waits for the client, unless it does already.
func (c *conn) expectBytes() { c.awaited.CompareAndSwap(0, c.srv.uptime()) }

// gotBytes restarts the wait after every minProgress bytes of requests.
func (c *conn) gotBytes(n int) {
	if c.progress += n; c.progress >= minProgress {
		c.progress = 0
		c.awaited.Store(c.srv.uptime())
	}
}

// gotRequest ends what expectBytes began, or restarts it if the client still has to log in.
func (c *conn) gotRequest() {
	if c.login.stranger == nil {
		c.awaited.Store(0)
	} else {
		c.awaited.Store(c.srv.uptime())
	}
}

// uptime is in nanoseconds, and never 0.
func (s *Server) uptime() int64 { return int64(time.Since(s.began)) + 1 }

// displaceLocked ends the eligible connection that has been stalled longest, if there is one.
func (s *Server) displaceLocked(eligible func(*conn) bool) bool {
	var oldest *conn
	before := s.uptime() - int64(s.opts.Limits.LoginTimeout/10)
	for c := range s.conns {
		if since := c.awaited.Load(); since != 0 && since < before && !c.displaced && eligible(c) {
			oldest, before = c, since
		}
	}
	if oldest == nil {
		return false
	}
	oldest.displaced = true
	s.wg.Go(func() { oldest.abort(errDisplaced) }) // not under the lock
	return true
}

// makeRoomLocked reports whether there is a place for one more connection.
func (s *Server) makeRoomLocked() bool {
	limits := &s.opts.Limits
	below := len(s.conns) < limits.MaxConnections
	return below && limits.Connections.Fits(connectionBytes) ||
		s.displaceLocked(func(c *conn) bool { return !c.inside }) ||
		below && limits.Connections.Admit(connectionBytes, budget.Creation) == nil
}

// displaceStranger makes room for a connection that has not logged in. With sameHost, only one of
// its own address gives way.
func (c *conn) displaceStranger(sameHost bool) bool {
	c.srv.mu.Lock()
	defer c.srv.mu.Unlock()
	return c.srv.displaceLocked(func(other *conn) bool {
		host := other.strangerFrom.Load()
		return host != nil && (!sameHost || *host == c.login.from.Host)
	})
}

// setClientID keeps the client id of a request, which may be as large as the connection itself.
func (c *conn) setClientID(id []byte) error {
	b, n := c.srv.opts.Limits.Connections, int64(len(id)-len(c.clientID))
	priority := budget.Routine
	if len(id) > 1<<10 {
		priority = budget.Creation
	}
	if err := b.Admit(n, priority); err != nil {
		return err
	}
	b.Add(n)
	c.clientID = string(id)
	return nil
}
