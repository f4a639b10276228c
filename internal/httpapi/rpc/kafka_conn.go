package rpc

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"reflect"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// maxIdle connections to the own Kafka server are kept, each for maxIdleTime.
const maxIdle, maxIdleTime = 64, 5 * time.Second

// asker makes requests to the own Kafka server.
type asker struct {
	connect func(auth.Caller) net.Conn

	mu     sync.Mutex
	closed bool
	idle   []*inside
}

// inside is a connection to the own Kafka server, for one request at a time.
type inside struct {
	nc     net.Conn
	caller auth.Caller
	buf    []byte
	room   func(size int) bool // is asked before a response is read; may be nil
	expiry *time.Timer         // runs while the connection is idle; guarded by asker.mu
}

// unsentError says that a request did not reach the server.
type unsentError struct{ error }

func (e unsentError) Unwrap() error { return e.error }

// noRoomError says that a response was left unread, because there was no memory for it.
type noRoomError struct{ size int }

func (e noRoomError) Error() string {
	return fmt.Sprintf("no memory for a response of %d bytes", e.size)
}

// open connects as the caller in ctx.
func (a *asker) open(ctx context.Context) *inside {
	caller := auth.CallerOf(ctx)
	return &inside{nc: a.connect(caller), caller: caller}
}

// take returns the caller's newest idle connection, or nil.
func (a *asker) take(caller auth.Caller) *inside {
	a.mu.Lock()
	defer a.mu.Unlock()
	for i, c := range slices.Backward(a.idle) {
		if c.caller.Principal == caller.Principal && reflect.DeepEqual(c.caller, caller) {
			a.idle = slices.Delete(a.idle, i, i+1)
			c.expiry.Stop()
			return c
		}
	}
	return nil
}

// Request sends req at most once and waits for the response, until ctx ends. It fails with an
// unsentError if nothing can have come of it.
func (a *asker) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	for {
		c := a.take(auth.CallerOf(ctx))
		kept := c != nil
		if !kept {
			c = a.open(ctx)
		}
		resp, err := c.ask(ctx, req)
		if err == nil {
			a.keep(c)
			return resp, nil
		}
		c.close()
		var unsent unsentError
		if !kept || !errors.As(err, &unsent) || ctx.Err() != nil {
			return nil, err
		} // the server has ended a connection that was idle for long
	}
}

func (a *asker) keep(c *inside) {
	a.mu.Lock()
	if !a.closed {
		a.startExpiryLocked(c)
		if a.idle, c = append(a.idle, c), nil; len(a.idle) > maxIdle {
			c = a.idle[0] // perhaps of a caller who has gone
			a.idle = slices.Delete(a.idle, 0, 1)
			c.expiry.Stop()
		}
	}
	a.mu.Unlock()
	if c != nil {
		c.close()
	}
}

// startExpiryLocked closes a connection that stays idle, and so frees its buffer and the server's goroutines.
func (a *asker) startExpiryLocked(c *inside) {
	if c.expiry != nil {
		c.expiry.Reset(maxIdleTime)
		return
	}
	c.expiry = time.AfterFunc(maxIdleTime, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		if i := slices.Index(a.idle, c); i >= 0 {
			a.idle = slices.Delete(a.idle, i, i+1)
			c.close()
		}
	})
}

func (a *asker) close() {
	a.mu.Lock()
	idle := a.idle
	a.idle, a.closed = nil, true
	a.mu.Unlock()
	for _, c := range idle {
		c.close()
	}
}

func (c *inside) close() { c.nc.Close() }

// dropLarge lets go of a response that has counted as readers' memory.
func (c *inside) dropLarge() {
	if cap(c.buf) > modestBytes {
		c.buf = nil
	}
}

// ask is for one goroutine at a time; after an error the connection is over. What
// the answer has of bytes is valid until the next one.
func (c *inside) ask(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	nc := c.nc
	stop := context.AfterFunc(ctx, func() { nc.Close() })
	defer stop()
	c.buf = encode(ctx, c.buf[:0], req)
	if c.buf == nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, kafka.ErrLongString)
	}
	if _, err := c.nc.Write(c.buf); err != nil {
		return nil, unsentError{c.failed(ctx, err)}
	}
	var head [4]byte
	if _, err := io.ReadFull(c.nc, head[:]); err != nil {
		return nil, c.failed(ctx, err)
	}
	size := int(binary.BigEndian.Uint32(head[:]))
	if c.room != nil && !c.room(size) {
		return nil, noRoomError{size}
	}
	if cap(c.buf) < size || cap(c.buf) > 4*size+(1<<20) {
		c.buf = make([]byte, size) // its length is our own server's word
	}
	c.buf = c.buf[:size]
	if _, err := io.ReadFull(c.nc, c.buf); err != nil {
		return nil, c.failed(ctx, err)
	}
	_, body, err := kafka.SplitResponse(c.buf, req.IsFlexible())
	if err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	resp.SetVersion(req.GetVersion())
	return resp, resp.ReadFrom(body)
}

func (c *inside) failed(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("this node can't serve now: %w", err)
}
