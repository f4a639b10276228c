package simnet

import (
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

// window is how much a stream holds that was not read yet.
const window = 256 << 10

// stream is one direction of a connection. Everything of it is guarded by the
// network's lock.
type stream struct {
	route  Route
	parts  []part
	size   int
	last   time.Time // when the last part arrives: order is kept
	ended  bool      // the writer has closed
	reset  bool      // it has closed with a reset, which follows its data
	gone   bool      // the reader has closed
	broken bool

	read, write side
}

// part is what was written at once.
type part struct {
	b   []byte
	due time.Time
}

// side is the reading or the writing end of a stream: its deadline, and who waits there.
// Waking goroutines is most of what a simulated hour costs, so nobody is woken before
// there is something to do.
type side struct {
	deadline time.Time
	turned   sync.Cond
	waiting  int
	timer    *time.Timer
	alarm    time.Time // when the timer goes off; zero: it does not
}

func newStream(n *Network, w Route) *stream {
	s := &stream{route: w}
	s.read.turned.L, s.write.turned.L = &n.mu, &n.mu
	return s
}

func (s *stream) wake() {
	s.read.turned.Broadcast()
	s.write.turned.Broadcast()
}

// wait waits until something has changed, until the deadline, or until a time if it is not zero.
func (s *side) wait(until time.Time) {
	s.waiting++
	s.wakeAt(s.deadline)
	s.wakeAt(until)
	s.turned.Wait()
	if s.waiting--; s.waiting == 0 && !s.alarm.IsZero() {
		s.timer.Stop()
		s.alarm = time.Time{}
	}
}

// wakeAt wakes who waits now at a time, or earlier.
func (s *side) wakeAt(t time.Time) {
	if s.waiting == 0 || t.IsZero() || !s.alarm.IsZero() && !t.Before(s.alarm) {
		return
	}
	s.alarm = t
	if s.timer != nil {
		s.timer.Reset(time.Until(t))
		return
	}
	s.timer = time.AfterFunc(time.Until(t), func() {
		s.turned.L.Lock()
		defer s.turned.L.Unlock()
		s.alarm = time.Time{}
		s.turned.Broadcast()
	})
}

func (s *side) over() bool { return !s.deadline.IsZero() && !time.Now().Before(s.deadline) }

// conn is one end of a connection.
type conn struct {
	n                     *Network
	local, remote         Host
	localAddr, remoteAddr *net.TCPAddr
	in, out               *stream
	closed                bool
	resetOnClose          bool
	writing               sync.Mutex // keeps a write whole while it waits for the window
}

func (c *conn) LocalAddr() net.Addr  { return c.localAddr }
func (c *conn) RemoteAddr() net.Addr { return c.remoteAddr }

func (c *conn) failed(op string, err error) error {
	if errno, ok := err.(syscall.Errno); ok {
		err = os.NewSyscallError(op, errno) // clients retry by this type
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.localAddr, Addr: c.remoteAddr, Err: err}
}

func (c *conn) Read(p []byte) (int, error) {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	s := c.in
	for {
		var due time.Time
		switch {
		case c.closed:
			return 0, c.failed("read", net.ErrClosed)
		case s.broken:
			return 0, c.failed("read", syscall.ECONNRESET)
		case s.read.over():
			return 0, c.failed("read", os.ErrDeadlineExceeded)
		case len(p) == 0:
			return 0, nil
		case c.n.cutLocked(s.route), len(s.parts) > 0 && c.n.tooLargeLocked(s.route, len(s.parts[0].b)):
		case len(s.parts) > 0:
			if due = s.parts[0].due; !due.After(time.Now()) {
				return s.take(p, c.n), nil
			}
		case s.reset:
			return 0, c.failed("read", syscall.ECONNRESET)
		case s.ended:
			return 0, io.EOF
		}
		s.read.wait(due)
	}
}

// take reads what has arrived.
func (s *stream) take(p []byte, net *Network) (n int) {
	now := time.Now()
	for n < len(p) && len(s.parts) > 0 && !s.parts[0].due.After(now) && !net.tooLargeLocked(s.route, len(s.parts[0].b)) {
		k := copy(p[n:], s.parts[0].b)
		n += k
		if s.parts[0].b = s.parts[0].b[k:]; len(s.parts[0].b) == 0 {
			s.parts = slices.Delete(s.parts, 0, 1)
		}
	}
	if s.size >= window {
		s.write.turned.Broadcast()
	}
	s.size -= n
	return n
}

func (c *conn) Write(p []byte) (n int, err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	s := c.out
	for {
		switch {
		case c.closed:
			return n, c.failed("write", net.ErrClosed)
		case s.broken || s.ended || s.gone && !c.n.cutLocked(s.route):
			return n, c.failed("write", syscall.EPIPE)
		case s.write.over():
			return n, c.failed("write", os.ErrDeadlineExceeded)
		case len(p) == 0:
			return n, nil
		case s.size < window:
			k := min(len(p), window-s.size)
			due := c.n.due(s.route)
			if due.Before(s.last) {
				due = s.last
			}
			s.last = due
			s.parts = append(s.parts, part{append([]byte(nil), p[:k]...), due})
			s.size += k
			c.n.written[s.route] += k
			p, n = p[k:], n+k
			s.read.wakeAt(due)
			continue
		}
		s.write.wait(time.Time{})
	}
}

// Close ends both directions. What was written still arrives.
func (c *conn) Close() error {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	if c.closed {
		return c.failed("close", net.ErrClosed)
	}
	c.closed = true
	c.out.ended, c.out.reset, c.in.gone = true, c.resetOnClose, true
	c.wakeLocked()
	return nil
}

// CloseWrite is that of net.TCPConn.
func (c *conn) CloseWrite() error {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	c.out.ended = true
	c.out.wake()
	return nil
}

// SetLinger is that of net.TCPConn: after 0, Close resets the connection.
func (c *conn) SetLinger(seconds int) error {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	c.resetOnClose = seconds == 0
	return nil
}

// breakLocked breaks the connection at both ends.
func (c *conn) breakLocked() {
	c.in.broken, c.out.broken = true, true
	c.wakeLocked()
}

func (c *conn) wakeLocked() {
	if c.closed || c.in.broken {
		delete(c.n.conns, c)
	}
	c.in.wake()
	c.out.wake()
}

func (c *conn) SetDeadline(t time.Time) error {
	c.SetReadDeadline(t)
	return c.SetWriteDeadline(t)
}

func (c *conn) SetReadDeadline(t time.Time) error  { return c.setDeadline(&c.in.read, t) }
func (c *conn) SetWriteDeadline(t time.Time) error { return c.setDeadline(&c.out.write, t) }

func (c *conn) setDeadline(s *side, t time.Time) error {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	if c.closed {
		return c.failed("set", net.ErrClosed)
	}
	s.deadline = t
	s.wakeAt(t)
	return nil
}
