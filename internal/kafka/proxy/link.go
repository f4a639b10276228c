package proxy

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/kafka"
	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

const (
	linkBuffer  = 64 << 10
	maxAnswer   = 256 << 20 // no answer of a node is larger
	dialTimeout = 2 * time.Second
	// writeLimit is longer than any delay for a quota, of which a producer with acks=0 is not told. A node that
	// is gone shows sooner, in an answer that is late or in the gateway's heartbeats.
	writeLimit = 6 * time.Minute
	// redialPause follows a link that its node has closed without an answer.
	redialPause = 100 * time.Millisecond
)

var errLinkClosed = errors.New("connection to the node is closed")

// closedByNode reports whether a link has ended because its node closed it, as it also does to make room or for
// `raftsman client disconnect`.
func closedByNode(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// isTimeout reports whether a context, a dialer or a connection has run out of time.
func isTimeout(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}

// flight is a request on a link and the answer to it.
type flight struct {
	frame    [][]byte // of the request; the link fills in the correlation id
	flexible bool     // the answer's header has tags
	records  bool     // the answer may have record batches
	silent   bool     // there is no answer (acks=0)
	deadline time.Time
	holder   fair.Holder // that may keep the answer for long; nil if done passes it on

	// done is called once, by the link, and must not block. body aliases a buffer
	// that belongs to the caller until release. sent says that the request may
	// have reached the node.
	done func(body []byte, release func(), sent bool, err error)

	correlation int32
	sent        bool
	hold        *fair.Hold // of an answer that is counted
}

// link is a connection to a node that belongs to one session: requests leave in
// the order of send and are answered in it.
type link struct {
	g      *Gateway
	node   int32
	addr   string
	client *kafka.ForwardClient // whom it speaks for; nil: the gateway itself

	noticed bool // session.hungUp has reported its end; under session.mu

	mu      sync.Mutex
	err     error     // it is over
	queued  []*flight // not written yet
	flying  []*flight // written, not answered
	next    int32
	heard   bool      // the node has answered a flight
	resumes time.Time // until when the node has said that it reads no further request
	nc      net.Conn
	wake    chan struct{}
	cancel  context.CancelFunc
	stopped chan struct{} // both goroutines have ended

	// Under mu.
	timedOut        time.Time // when the attempt to connect ran out of time
	earlierTimeouts int       // of the links that this one replaces, in a row
}

// dial makes a link at once; it connects in the background.
func (g *Gateway) dial(node int32, addr string) *link { return g.dialFor(nil, node, addr, 0) }

// dialFor is dial for a link that has a client's rights, and not the gateway's. It connects after a pause.
func (g *Gateway) dialFor(client *kafka.ForwardClient, node int32, addr string, pause time.Duration) *link {
	ctx, cancel := context.WithCancel(g.ctx)
	l := &link{g: g, node: node, addr: addr, client: client, wake: make(chan struct{}, 1), cancel: cancel, stopped: make(chan struct{})}
	g.wg.Go(func() { l.run(ctx, pause) })
	return l
}

// send queues a request, or fails if the link is over: done is not called then. It
// never blocks: what is queued is bounded by what the client may have pending.
func (l *link) send(f *flight) error {
	if f.frame[0] == nil {
		return kafka.ErrLongString
	}
	l.mu.Lock()
	if err := l.err; err != nil {
		l.mu.Unlock()
		return err
	}
	l.next++
	f.correlation = l.next
	f.extend(time.Until(l.resumes))
	l.queued = append(l.queued, f)
	l.mu.Unlock()
	select {
	case l.wake <- struct{}{}:
	default:
	}
	return nil
}

// extend moves the flight's deadline, if it has one.
func (f *flight) extend(by time.Duration) {
	if by > 0 && !f.deadline.IsZero() {
		f.deadline = f.deadline.Add(by)
	}
}

// throttle takes in the delay that the node's last answer has told: what follows on the link may take that much longer.
func (l *link) throttle(millis int32) {
	if millis <= 0 {
		return
	}
	delay := time.Duration(millis) * time.Millisecond
	l.mu.Lock()
	defer l.mu.Unlock()
	l.resumes = time.Now().Add(delay)
	for _, f := range slices.Concat(l.flying, l.queued) {
		f.extend(delay)
	}
	l.armLocked()
}

// turnedAway reports whether the node has closed the link without an answer.
func (l *link) turnedAway() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.heard && closedByNode(l.err)
}

// broken says that nothing more can be sent.
func (l *link) broken() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err != nil
}

// fail ends the link and all that is on it.
func (l *link) fail(err error) {
	l.mu.Lock()
	if l.err != nil {
		l.mu.Unlock()
		return
	}
	l.err = err
	lost := append(l.flying, l.queued...)
	l.flying, l.queued = nil, nil
	nc := l.nc
	l.mu.Unlock()
	l.cancel()
	if nc != nil {
		nc.Close()
	}
	for _, f := range lost {
		f.done(nil, nil, f.sent, err)
	}
}

// close ends the link and waits for its goroutines.
func (l *link) close() {
	l.fail(errLinkClosed)
	<-l.stopped
}

// run connects, and then writes and reads until the link is over.
func (l *link) run(ctx context.Context, pause time.Duration) {
	defer close(l.stopped)
	if pause > 0 {
		_ = pace.Sleep(ctx, pause) // connect fails if ctx has ended
	}
	dctx, cancel := dial.WithTimeout(ctx, dialTimeout)
	nc, err := l.connect(dctx)
	if isTimeout(err) {
		l.mu.Lock()
		l.timedOut = time.Now()
		l.mu.Unlock()
	}
	cancel()
	if err != nil {
		l.fail(fmt.Errorf("connect to node %d: %w", l.node, err))
		return
	}
	l.mu.Lock()
	over := l.err != nil
	l.nc = nc
	l.mu.Unlock()
	if over {
		nc.Close()
		return
	}
	var wg sync.WaitGroup
	wg.Go(func() { l.fail(l.read(ctx, nc)) })
	l.fail(l.write(ctx, nc))
	wg.Wait()
}

func (l *link) write(ctx context.Context, nc net.Conn) error {
	var bufs net.Buffers
	var silent []*flight
	for {
		bufs, silent = bufs[:0], silent[:0]
		l.mu.Lock()
		for _, f := range l.queued {
			binary.BigEndian.PutUint32(f.frame[0][kafka.CorrelationAt:], uint32(f.correlation))
			bufs = append(bufs, f.frame...)
			f.sent = true
			if f.silent {
				silent = append(silent, f)
				continue
			}
			l.flying = append(l.flying, f)
		}
		clear(l.queued)
		l.queued = l.queued[:0]
		l.armLocked()
		l.mu.Unlock()
		if len(bufs) == 0 {
			select {
			case <-l.wake:
				continue
			case <-ctx.Done():
				return errLinkClosed
			}
		}
		err := writeAll(nc, bufs)
		clear(bufs)
		for _, f := range silent {
			f.done(nil, nil, true, err)
		}
		if err != nil {
			return fmt.Errorf("write to node %d: %w", l.node, err)
		}
	}
}

// writeAll goes on for as long as the node takes something within writeLimit.
func writeAll(nc net.Conn, pending net.Buffers) error {
	for {
		if err := nc.SetWriteDeadline(time.Now().Add(writeLimit)); err != nil { // the reader has ended the link
			return err
		}
		written, err := tlsnet.WriteBuffers(nc, &pending)
		if written == 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
	}
}

// armLocked has the reader wait for the oldest answer as long as that may take.
func (l *link) armLocked() {
	if l.nc == nil || l.err != nil {
		return
	}
	var deadline time.Time
	if len(l.flying) > 0 {
		deadline = l.flying[0].deadline
	}
	l.nc.SetReadDeadline(deadline)
}

// rest reads an answer that has begun to come. However long that takes, its node is
// silent only when nothing has come for answerSlack.
type rest struct {
	l *link
	r io.Reader
}

func (r rest) Read(b []byte) (int, error) {
	r.l.mu.Lock()
	if next := time.Now().Add(answerSlack); len(r.l.flying) > 0 && r.l.flying[0].deadline.Before(next) {
		r.l.flying[0].deadline = next
		r.l.armLocked()
	}
	r.l.mu.Unlock()
	return r.r.Read(b)
}

func (l *link) read(ctx context.Context, nc net.Conn) error {
	br := bufio.NewReaderSize(nc, linkBuffer)
	for {
		head, err := br.Peek(8)
		if err != nil {
			return fmt.Errorf("read from node %d: %w", l.node, err)
		}
		size, correlation := int(int32(binary.BigEndian.Uint32(head))), int32(binary.BigEndian.Uint32(head[4:]))
		if size < 4 || size > maxAnswer {
			return fmt.Errorf("answer of %d bytes from node %d", size, l.node)
		}
		l.mu.Lock()
		if len(l.flying) == 0 || l.flying[0].correlation != correlation {
			l.mu.Unlock()
			return fmt.Errorf("answer from node %d that nobody asked for", l.node)
		}
		f := l.flying[0]
		l.heard = true
		l.mu.Unlock()
		if _, err := br.Discard(4); err != nil {
			return err
		}
		if err := l.admit(ctx, f, size); err != nil {
			return err
		}
		frame, release, err := l.g.answers.read(rest{l, br}, f, size)
		if err != nil {
			return fmt.Errorf("read from node %d: %w", l.node, err)
		}
		l.mu.Lock()
		if len(l.flying) == 0 { // it failed meanwhile
			l.mu.Unlock()
			release()
			return errLinkClosed
		}
		l.flying = l.flying[:copy(l.flying, l.flying[1:])]
		l.armLocked()
		l.mu.Unlock()
		_, body, err := kafka.SplitResponse(frame, f.flexible)
		if err != nil {
			release()
			f.done(nil, nil, true, err)
			return fmt.Errorf("node %d: %w", l.node, err)
		}
		f.done(body, release, true, nil)
	}
}
