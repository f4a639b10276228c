package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// readAhead is how many bytes of Produce requests a gateway forwards for a connection before it waits for
// responses. A node may leave them unread for long, and they cannot give way meanwhile.
const readAhead = 8 << 20

// A requestHead is what is known of a request before it is read.
type requestHead struct {
	api     *api
	version int16
	size    int
	arrived time.Time // its first byte
	start   []byte    // as much as the read buffer holds; valid until the body is read
}

// read takes requests off the connection and starts them, in order.
func (c *conn) read(ctx context.Context) error {
	if err := c.greet(ctx); err != nil {
		return err
	}
	r := newFrameReader(c)
	for {
		h, err := c.nextHead(ctx, r)
		if err != nil {
			return err
		}
		turn, err := c.awaitTurn(&h)
		if err != nil {
			return err
		}
		x, req, err := c.receive(ctx, r, &h)
		if err != nil {
			turn.refund()
			return err
		}
		c.start(ctx, x, req, turn)
		if err := c.continueLogin(ctx, r); err != nil {
			return err
		}
	}
}

// nextHead waits for the beginning of a request, checks it, and learns whose it is.
func (c *conn) nextHead(ctx context.Context, r *frameReader) (h requestHead, err error) {
	size, key, version, err := r.next()
	if err != nil {
		return h, err
	}
	a := c.srv.apis.find(key)
	h = requestHead{api: a, version: version, size: size, arrived: c.srv.now()}
	if a == nil {
		return h, badFramef("request with unknown API key %d (ApiVersions lists those that this node has)", key)
	}
	if !a.supports(version) && a.key != apiVersionsKey {
		return h, badFramef("%s version %d is not supported, only %d to %d", a.name, version, a.versions.min, a.versions.max)
	}
	if err := c.admit(ctx, a, size); err != nil {
		return h, err
	}
	if size > a.maxFrame(&c.srv.opts.Limits) {
		return h, badFramef("%s request of %d bytes, at most %d are taken", a.name, size, a.maxFrame(&c.srv.opts.Limits))
	}
	c.expectBytes()
	if h.start, err = r.peek(size); err != nil {
		return h, err
	}
	if clientID, _, ok := splitClientID(h.start); ok { // a longer one counts from the end of its request
		err = c.identify(clientID)
	}
	if err == nil && a.key != apiVersionsKey { // which may name a gateway's client
		err = c.welcomeOwner()
	}
	return h, err
}

// receive reads and decodes a request. It is nil for an unsupported version of ApiVersions. The caller
// takes the exchange's lease over.
func (c *conn) receive(ctx context.Context, r *frameReader, h *requestHead) (*exchange, kmsg.Request, error) {
	c.expectNothing()
	switch {
	case c.session == nil:
	case h.api.key == produceKey:
		c.queue.awaitProduced(c.open, readAhead)
	default:
		c.srv.PaceLarge(c.open, c.client(), h.size)
	}
	if !c.queue.reserve(ctx, h.size, c.client()) {
		return nil, nil, errStopped
	}
	c.expectBytes()
	l := c.newLease(h.size)
	x, req, err := c.readRequest(r, h, l)
	if err == nil {
		err = c.welcomeOwner()
	}
	if err != nil {
		l.drop()
		return nil, nil, err
	}
	x.lease = l
	return x, req, nil
}

func (c *conn) readRequest(r *frameReader, h *requestHead, l *lease) (x *exchange, req kmsg.Request, err error) {
	var (
		frame  []byte
		pooled *[]byte
	)
	a := h.api
	if a.poolsFrame() && h.size <= maxPooled {
		pooled = buffers.get(min(h.size, readBuffer))
		frame = *pooled
	}
	if frame, err = r.body(frame, h.size, l); err != nil {
		return nil, nil, err
	}
	c.gotRequest()
	c.srv.metrics.received.Add(float64(h.size + 4))
	a.requests.Inc()

	flexible := a.flexible(h.version)
	correlation, clientID, tags, body, err := parseHeader(frame, flexible && a.supports(h.version))
	if err == nil {
		err = c.identify(clientID)
	}
	if err == nil && a.supports(h.version) {
		req, err = decode(a, h.version, flexible, body)
	}
	if err != nil {
		return nil, nil, err
	}
	if greeting, ok := req.(*kmsg.ApiVersionsRequest); ok {
		c.introduce(greeting)
	}
	x = c.newExchange(h)
	x.correlation = correlation
	if c.srv.opts.Tracer != nil {
		x.readParent(tags)
	}
	if pooled != nil {
		*pooled = frame
		buffers.put(pooled)
	}
	return x, req, nil
}

// start hands a request to its handler.
func (c *conn) start(ctx context.Context, x *exchange, req kmsg.Request, t *turn) {
	defer x.lease.drop()
	if !c.inside {
		x.client.Requests.Add(1)
		x.client.Received.Add(int64(x.size + 4))
	}
	if x.api.key == produceKey {
		x.lease.enter(leaseWorking)
	} else {
		x.lease.enter(leaseWaiting)
	}
	if req != nil && x.api.audit.isChange(req) {
		x.change = req
	}
	if produce, ok := req.(*kmsg.ProduceRequest); ok && produce.Acks == 0 {
		c.sentUnacked = true
	}
	x.probed = t != nil && t.probed
	c.queue.push(x)
	switch {
	case req == nil:
		replyUnsupportedApiVersions(x)
	case t == nil:
		x.handle(ctx, req)
	default:
		x.handleMetered(ctx, req)
	}
}
