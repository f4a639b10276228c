package kafka

import (
	"context"
	"errors"
	"slices"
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

// awaitProduced returns when no Produce request is unanswered, or after limit. The reader
// calls it when it has read its last request.
func (q *queue) awaitProduced(ctx context.Context, limit time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		q.mu.Lock()
		q.lingering = slices.ContainsFunc(q.items, func(x *exchange) bool { return x.api.key == produceKey && !x.ready })
		pending := q.lingering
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
