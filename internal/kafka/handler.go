package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/limits/budget"
)

// A handler serves the requests of one API.
type handler struct {
	key int16
	// start is called in the connection's reader. It must complete the exchange once, now or later.
	start func(ctx context.Context, x *exchange, req kmsg.Request)
}

func newHandler[Q kmsg.Request](start func(context.Context, *exchange, Q)) handler {
	var request Q
	return handler{
		key:   request.Key(),
		start: func(ctx context.Context, x *exchange, req kmsg.Request) { start(ctx, x, req.(Q)) },
	}
}

// synchronous makes a handler of a method that returns its response. The connection's next request waits for it.
func synchronous[Q kmsg.Request, P kmsg.Response](serve func(*controlServer, context.Context, *exchange, Q) P) handler {
	return newHandler(func(ctx context.Context, x *exchange, req Q) {
		ctx = budget.WithCreator(ctx, x.creator())
		resp := serve(&x.conn.srv.control, ctx, x, req)
		x.reply(resp)
	})
}

// asynchronous makes a handler of a method that completes the exchange itself, usually from another goroutine.
func asynchronous[Q kmsg.Request](start func(*controlServer, context.Context, *exchange, Q)) handler {
	return newHandler(func(ctx context.Context, x *exchange, req Q) {
		start(&x.conn.srv.control, ctx, x, req)
	})
}

// background makes a handler of a method that waits for commits. It runs in a goroutine of its own, for
// Limits.ProduceTimeout at most. If it returns nil, the request gets no response.
func background[Q kmsg.Request, T any, P interface {
	*T
	kmsg.Response
}](serve func(*controlServer, context.Context, *exchange, Q) P) handler {
	return newHandler(func(ctx context.Context, x *exchange, req Q) {
		s := &x.conn.srv.control
		x.conn.wg.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, s.opts.Limits.ProduceTimeout)
			defer cancel()
			resp := serve(s, ctx, x, req)
			if resp == nil {
				x.silence()
				return
			}
			x.reply(resp)
		})
	})
}

// dataPath is asynchronous for the APIs that carry records, which are methods of the Server itself.
func dataPath[Q kmsg.Request](start func(*Server, context.Context, *exchange, Q)) handler {
	return newHandler(func(ctx context.Context, x *exchange, req Q) {
		start(x.conn.srv, ctx, x, req)
	})
}

// handle starts a request at its API's handler, or passes it to a gateway's session.
func (x *exchange) handle(ctx context.Context, req kmsg.Request) {
	if x.api.forwarded {
		x.conn.session.Start(ctx, &Call{Request: req, x: x})
		return
	}
	x.api.handler.start(ctx, x, req)
}
