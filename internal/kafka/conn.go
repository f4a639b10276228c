package kafka

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

// writeStep bounds what one write takes, and so what must move within
// Limits.StallTimeout.
const writeStep = 4 << 20

// conn is one client connection. serve owns its goroutines: the reader is
// the caller, the writer and parked fetches are in wg.
type conn struct {
	srv      *Server
	serial   int64 // higher for a later connection
	listener string
	inside   bool // from within the process: Server.Connect
	nc       net.Conn
	remote   string
	queue    *queue
	draining atomic.Bool
	stop     chan struct{} // closed when draining starts: parked fetches answer now
	// open ends when the connection drains or is aborted, and with it all waits for memory and quotas.
	open     context.Context
	endWaits context.CancelFunc

	librdkafka atomic.Bool // the client is made of it, as it says

	settled   atomic.Bool // a response was sent that is not that to ApiVersions
	mute      atomic.Bool // responses are dropped: see hangup.go
	dismissed atomic.Bool // it drains soon: see minority.go
	hungUp    atomic.Pointer[error]
	stopOnce  sync.Once
	abortOnce sync.Once
	cause     error // of the abort, after ctx is done
	cancel    context.CancelFunc
	wg        sync.WaitGroup

	// See places.go.
	awaited         atomic.Int64 // Server.uptime since which the client's bytes are due, or 0
	used            atomic.Int64 // Server.uptime of its last request
	place, newcomer fair.Hold
	placed, welcome bool // it has a place; it may keep that; both belong to the reader
	host            hostState
	progress        int // bytes towards minProgress; belongs to the reader

	// See owner.go.
	member        atomic.Pointer[fair.Member]
	software      atomic.Pointer[software]
	joinedAs      *auth.Caller // belongs to the reader
	behindGateway netip.Addr   // belongs to the reader

	unread      atomic.Bool  // the client has taken nothing for Limits.ContendedTimeout
	inLineSince atomic.Int64 // Server.uptime since which its fetches have found no room, or 0
	pausedUntil atomic.Int64 // Server.uptime that the client was last told to wait for, or 0
	throttled   atomic.Bool  // on a gateway: its last Produce was told to wait
	sentUnacked bool         // it has sent a Produce with acks=0; belongs to the reader

	login    login
	commits  commitSeries
	clientID string // of the last request; belongs to the reader
	shares   bool   // it has opened a share session; belongs to the reader

	advertised string
	session    ForwardSession // nil with a backend
}

func newConn(s *Server, l Listener, nc net.Conn, cancel context.CancelFunc) *conn {
	c := &conn{
		srv: s, serial: s.accepted.Add(1), listener: l.Name, advertised: l.Advertised, nc: nc, remote: nc.RemoteAddr().String(), cancel: cancel,
		queue: newQueue(s.opts.Limits.MaxPendingRequests, int64(s.opts.Limits.MaxPendingBytes), s.responses),
		stop:  make(chan struct{}), login: login{anonymous: l.Anonymous, plaintext: l.PlaintextMechanisms},
	}
	c.open, c.endWaits = context.WithCancel(context.Background())
	addr, _ := netip.ParseAddrPort(c.remote) // a pipe has none
	c.host.addr = addr.Addr().Unmap().WithZone("")
	return c
}

// serve runs the connection until it ends and waits for all it started.
func (c *conn) serve(ctx context.Context) {
	if f := c.srv.opts.Forward; f != nil {
		c.session = f.Open(c.forwardClient())
	}
	c.wg.Go(c.write)
	err := c.read(ctx)
	c.endLogin()
	if refused := new(*refusedLogin); errors.As(err, refused) {
		c.refuse(err)
	} else if errors.Is(err, errStopped) || c.draining.Load() {
		c.queue.drain()
	} else {
		if c.session != nil { // a backend needs no connection to finish an append
			c.linger(ctx)
		}
		c.abort(err)
	}
	c.wg.Wait()
	c.abort(nil)
	c.recognize()
	if c.shares {
		c.srv.shareSessions.disconnect(c)
	}
	if c.session != nil {
		c.session.Close()
	}
	c.srv.reportEnd(c, c.cause)
}

// drain takes no more requests, answers what is pending and ends.
func (c *conn) drain() {
	c.stopOnce.Do(func() {
		c.draining.Store(true)
		close(c.stop)
		c.endWaits()
		c.queue.drain() // frees a reader that waits for room
		c.nc.SetReadDeadline(time.Unix(1, 0))
	})
}

// abort ends the connection at once. Only the first cause counts.
func (c *conn) abort(cause error) {
	c.abortOnce.Do(func() {
		c.cause = cause
		if first := c.hungUp.Load(); first != nil {
			c.cause = *first
		}
		c.cancel()
		c.endWaits()
		c.queue.close()
		if c.settled.Load() {
			orderly(c.nc)
		}
		c.nc.Close()
	})
}

// write sends answered exchanges, in order, until the queue is over. When it
// has drained, it ends the connection.
func (c *conn) write() {
	var (
		xs   []*exchange
		bufs [][]byte
		ok   bool
	)
	for {
		xs, ok = c.queue.take(xs[:0], writeStep)
		if !ok {
			c.abort(nil)
			return
		}
		bufs = bufs[:0]
		for _, x := range xs {
			bufs = x.out.appendTo(bufs)
		}
		if xs[0].probed && len(bufs) > 0 {
			bufs[0] = bufs[0][1:]
		}
		settles := !c.settled.Load() && slices.ContainsFunc(xs, (*exchange).settles)
		if settles {
			c.settled.Store(true)
		}
		var err error
		if !c.mute.Load() {
			err = c.send(bufs)
		}
		if settles {
			orderly(c.nc)
		}
		clear(bufs)
		now := c.srv.now()
		for _, x := range xs {
			x.api.latency.Observe(now.Sub(x.started).Seconds())
			x.endTrace(now)
			if !c.inside {
				x.client.Sent.Add(int64(x.out.size))
			}
			if c.srv.opts.LogRequests {
				c.logRequest(x, now)
			}
		}
		c.queue.done(xs)
		clear(xs)
		if clientGone(err) {
			c.mute.Store(true)
		} else if err != nil {
			c.abort(fmt.Errorf("write: %w", err)) // the next take ends the loop
		}
	}
}

func (c *conn) logRequest(x *exchange, now time.Time) {
	c.srv.log.Info("request", "api", x.api.name, "version", x.version, "client_id", x.clientID, "remote", c.remote, "listener", c.listener,
		"bytes", x.size, "response_bytes", x.out.size, "took", now.Sub(x.started))
}

// send writes bufs with as few system calls as the stall timeout allows:
// each must make writeStep or all of the rest move in time.
func (c *conn) send(bufs [][]byte) error {
	for len(bufs) > 0 {
		n, size := 0, 0
		for n < len(bufs) && (n == 0 || size+len(bufs[n]) <= writeStep) {
			size += len(bufs[n])
			n++
		}
		if err := c.sendStep(bufs[:n]); err != nil {
			return err
		}
		bufs = bufs[n:]
	}
	return nil
}

// sendStep notes when a client takes nothing, so that it gives way if others need its memory.
func (c *conn) sendStep(part net.Buffers) error {
	limits := &c.srv.opts.Limits
	for left := limits.StallTimeout; ; {
		wait := min(left, limits.ContendedTimeout)
		if err := c.nc.SetWriteDeadline(time.Now().Add(wait)); err != nil {
			return err
		}
		written, err := tlsnet.WriteBuffers(c.nc, &part)
		c.srv.metrics.sent.Add(float64(written))
		c.unread.Store(err != nil && written == 0)
		left -= wait
		if !errors.Is(err, os.ErrDeadlineExceeded) || left <= 0 {
			return err
		}
	}
}

// ordinary says whether a connection may end like this without anyone being
// at fault.
func ordinary(err error) bool {
	return err == nil || errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || errors.Is(err, errStopped) ||
		errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) ||
		errors.Is(err, context.Canceled) || errors.Is(err, errClientGone) || errors.Is(err, errFull)
}
