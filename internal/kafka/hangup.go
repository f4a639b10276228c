package kafka

import (
	"context"
	"errors"
	"syscall"
	"time"
)

// A producer with acks=0 closes its connection as soon as it has written its last request.
// Whatever has arrived by then is still carried out.

const (
	// lingerLimit is how long a closed connection waits for its forwarded batches.
	lingerLimit = 30 * time.Second
	// hangUpLimit is how long a connection is still read after hangUp.
	hangUpLimit = 5 * time.Second
)

// hangUp tells the client that a request without a response has failed, by ending the
// connection in its direction. The requests that it has sent meanwhile are still read.
func (c *conn) hangUp(cause error) {
	half, ok := c.nc.(interface{ CloseWrite() error })
	if !ok {
		c.abort(cause)
		return
	}
	if !c.hungUp.CompareAndSwap(nil, &cause) {
		return
	}
	c.mute.Store(true)
	_ = half.CloseWrite() // it fails if the client has gone already
	time.AfterFunc(hangUpLimit, c.drain)
}

// clientGone reports whether a write failed because the client has closed the connection.
// The reader will notice too, behind the requests that are still in the socket.
func clientGone(err error) bool {
	return errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET)
}

// linger lets the forwarded batches of a closed connection arrive. Those with acks=0 may take as long as their
// quota makes them. Other throttled ones are dropped, because their client has given up and sends them again.
func (c *conn) linger(ctx context.Context) {
	switch {
	case c.sentUnacked:
		c.queue.awaitProduced(ctx, 0)
	case !c.throttled.Load():
		ctx, cancel := context.WithTimeout(ctx, lingerLimit)
		defer cancel()
		c.queue.awaitProduced(ctx, 0)
	}
}

// awaitProduced returns when the unanswered Produce requests have at most so many bytes, or ctx ends. Only the
// reader calls it.
func (q *queue) awaitProduced(ctx context.Context, most int) {
	for {
		q.mu.Lock()
		pending := q.bytes > int64(most) && q.producingLocked() > most
		q.lingering = pending
		q.mu.Unlock()
		if !pending {
			return
		}
		select {
		case <-q.room:
		case <-ctx.Done():
			return
		}
	}
}

func (q *queue) producingLocked() (bytes int) {
	for _, x := range q.items {
		if x.api.key == produceKey && !x.ready {
			bytes += x.size
		}
	}
	return bytes
}
