package httpapi

import (
	"context"
	"io"
	"iter"
	"maps"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/pki/tlsnet"
)

// At the connection limit, a new connection replaces one that has kept the server waiting: for readGrace
// for a request or the next bodyStep bytes of its body, or for writeGrace for the next WriteStep bytes of a
// response. A handshake takes round trips, so the request after it has handshakeGrace. A slower body
// is spared while its pace will complete it within readTimeout, and can be up to maxLead ahead of that pace.
const (
	readGrace  = 250 * time.Millisecond
	writeGrace = 2 * time.Second
	bodyStep   = 4 << 10

	handshakeGrace = time.Second
	maxLead        = time.Second
)

// WriteStep is how much of a response a client must take at a time, so as not to count as stalled.
const WriteStep = 128 << 10

// A limitListener bounds the connections that are served. One more is open while it waits for room.
type limitListener struct {
	net.Listener
	slots   chan struct{}
	closed  chan struct{}
	once    sync.Once
	crowded chan struct{} // see Crowded

	mu   sync.Mutex // taken before that of a connection
	open map[*limitedConn]struct{}

	streams streamPlaces
}

func limitConnections(ln net.Listener, limit int) net.Listener {
	return &limitListener{
		Listener: ln, slots: make(chan struct{}, limit), closed: make(chan struct{}), open: make(map[*limitedConn]struct{}),
		streams: streamPlaces{streams: make(map[*limitedConn]int)}, crowded: make(chan struct{}),
	}
}

func (l *limitListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	for {
		if c := l.replaceable(); c != nil {
			c.Close()
		} else if len(l.slots) == cap(l.slots) {
			select {
			case l.crowded <- struct{}{}:
			default:
			}
		}
		select {
		case l.slots <- struct{}{}:
			c := &limitedConn{Conn: nc, listener: l, countedAt: time.Now()}
			l.mu.Lock()
			l.open[c] = struct{}{}
			l.mu.Unlock()
			return c, nil
		case <-time.After(readGrace / 10):
		case <-l.closed:
			nc.Close()
			return nil, net.ErrClosed
		}
	}
}

// replaceable returns the most overdue connection if there is no room, or nil.
func (l *limitListener) replaceable() *limitedConn {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.open) < cap(l.slots) {
		return nil
	}
	return mostOverdue(maps.Keys(l.open))
}

func mostOverdue(all iter.Seq[*limitedConn]) (found *limitedConn) {
	now, most := time.Now(), time.Duration(0)
	for c := range all {
		if overdue := c.overdue(now); overdue > most {
			found, most = c, overdue
		}
	}
	return found
}

func (l *limitListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

// A limitedConn measures for how long the server has done nothing on it but wait for the client.
type limitedConn struct {
	net.Conn
	listener *limitListener

	mu                      sync.Mutex
	requests, reads, writes int           // that are running
	waited                  time.Duration // from the last progress until countedAt
	countedAt               time.Time

	greeted, served atomic.Bool // the server has written to it; it has had a request
}

func (c *limitedConn) Write(p []byte) (int, error) {
	c.greeted.Store(true)
	return c.Conn.Write(p)
}

func (c *limitedConn) Close() error {
	err, l := c.Conn.Close(), c.listener
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, ok := l.open[c]; ok {
		delete(l.open, c)
		<-l.slots
	}
	return err
}

func (c *limitedConn) waitsLocked() bool { return c.reads+c.writes >= c.requests }

// count changes one of the connection's counters.
func (c *limitedConn) count(counter *int, by int, progress bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if progress {
		c.waited = 0
	} else if c.waitsLocked() {
		c.waited += now.Sub(c.countedAt)
	}
	*counter, c.countedAt = *counter+by, now
}

// received ends a read of a body, whose bytes make up for some waiting. A full bodyStep makes up for all of it.
func (c *limitedConn) received(worth time.Duration, step bool) {
	c.count(&c.reads, -1, false)
	c.mu.Lock()
	defer c.mu.Unlock()
	if step {
		c.waited = min(c.waited, 0)
	}
	c.waited = max(c.waited-worth, -maxLead)
}

// overdue is positive once the client has used up its grace.
func (c *limitedConn) overdue(now time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch waited := c.waited + now.Sub(c.countedAt); {
	case !c.waitsLocked():
		return 0
	case c.writes > 0:
		return waited - writeGrace
	case c.greeted.Load() && !c.served.Load():
		return waited - handshakeGrace
	default:
		return waited - readGrace
	}
}

type connKey struct{}

// withConn is http.Server.ConnContext.
func withConn(ctx context.Context, nc net.Conn) context.Context {
	return context.WithValue(tlsnet.WithConn(ctx, nc), connKey{}, tlsnet.Raw(nc))
}

// Crowded is for a request that may stop waiting early. When a new connection finds no room, one such request
// receives from the channel. It should then respond with "Connection: close".
func Crowded(ctx context.Context) <-chan struct{} {
	if c, ok := ctx.Value(connKey{}).(*limitedConn); ok {
		return c.listener.crowded
	}
	return nil
}

// watchClient tells a request's connection when the handler waits for the client. The socket cannot show
// that: the server always reads it, and HTTP/2 has its own flow control.
func watchClient(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c, ok := r.Context().Value(connKey{}).(*limitedConn); ok {
			c.count(&c.requests, 1, true)
			defer c.count(&c.requests, -1, true)
			c.served.Store(true)
			if l := c.listener; IsStream(r) {
				if !l.streams.take(r.Context(), c, cap(l.slots)-spareConnections) {
					refuseStream(w)
					return
				}
				defer l.streams.release(c)
			}
			watched := *r // the server must find its own body
			watched.Body = &watchedBody{ReadCloser: r.Body, conn: c, length: r.ContentLength}
			w, r = watchedWriter{w, c}, &watched
		}
		next.ServeHTTP(w, r)
	})
}

type watchedBody struct {
	io.ReadCloser
	conn   *limitedConn
	length int64 // -1 if it is unknown
	bytes  int   // since the last full bodyStep
}

func (b *watchedBody) Read(p []byte) (int, error) {
	b.conn.count(&b.conn.reads, 1, false)
	n, err := b.ReadCloser.Read(p)
	var worth time.Duration
	if b.length > 0 && err == nil {
		worth = readTimeout * time.Duration(n) / time.Duration(b.length)
	}
	b.conn.received(worth, b.bytes+n >= bodyStep)
	b.bytes = (b.bytes + n) % bodyStep
	return n, err
}

// Close can wait too, because HTTP/1 reads the rest of the body.
func (b *watchedBody) Close() error {
	b.conn.count(&b.conn.reads, 1, false)
	defer b.conn.count(&b.conn.reads, -1, false)
	return b.ReadCloser.Close()
}

type watchedWriter struct {
	http.ResponseWriter
	conn *limitedConn
}

func (w watchedWriter) Write(p []byte) (int, error) {
	w.conn.count(&w.conn.writes, 1, false)
	defer w.conn.count(&w.conn.writes, -1, true)
	return WriteInSteps(w.ResponseWriter, p, func() { w.conn.count(&w.conn.writes, 0, true) })
}

// WriteInSteps calls progress between the parts of a large write, which tells a slow client from a stalled one.
func WriteInSteps(w io.Writer, p []byte, progress func()) (written int, err error) {
	for {
		n, err := w.Write(p[written:min(written+WriteStep, len(p))])
		if written += n; err != nil || written == len(p) {
			return written, err
		}
		progress()
	}
}

// FlushError is for http.ResponseController.
func (w watchedWriter) FlushError() error {
	w.conn.count(&w.conn.writes, 1, false)
	defer w.conn.count(&w.conn.writes, -1, true)
	return http.NewResponseController(w.ResponseWriter).Flush()
}

func (w watchedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
