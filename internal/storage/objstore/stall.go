package objstore

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"
)

// digestBytes is how much of an upload a store must digest per stall limit, once it has all of it.
const digestBytes = 128 << 20

// stallGuard ends a request during which no byte moves for some time. A deadline for the
// whole request would depend on the size of objects and the speed of the link.
type stallGuard struct {
	next  http.RoundTripper
	limit time.Duration
}

// RoundTrip implements http.RoundTripper.
func (g stallGuard) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(req.Context())
	w := &stallWatch{ctx: ctx, cancel: cancel, limit: g.limit}
	w.timer = time.AfterFunc(g.limit, func() { cancel(fmt.Errorf("the store has transferred nothing for %v", g.limit)) })
	req = req.WithContext(ctx)
	if req.Body != nil && req.Body != http.NoBody {
		req.Body = &requestBody{ReadCloser: req.Body, watch: w, size: req.ContentLength}
	}
	resp, err := g.next.RoundTrip(req)
	if err != nil {
		err = w.explain(err)
		w.end()
		return nil, err
	}
	w.timer.Reset(g.limit)
	resp.Body = &responseBody{ReadCloser: resp.Body, watch: w}
	return resp, nil
}

type stallWatch struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	limit  time.Duration
	timer  *time.Timer

	sending sync.Mutex // held while the request's body is read
}

// explain replaces context.Canceled, which the S3 client does not retry, by the cause.
func (w *stallWatch) explain(err error) error {
	if err != nil && err != io.EOF && w.ctx.Err() != nil {
		return context.Cause(w.ctx)
	}
	return err
}

// end also stops reads of the request's body. The transport may go on with them after an early
// response, when a retry has rewound the same reader.
func (w *stallWatch) end() {
	w.sending.Lock()
	defer w.sending.Unlock()
	w.timer.Stop()
	w.cancel(nil)
}

type requestBody struct {
	io.ReadCloser
	watch      *stallWatch
	size, sent int64
}

func (b *requestBody) Read(p []byte) (int, error) {
	w := b.watch
	w.sending.Lock()
	defer w.sending.Unlock()
	if w.ctx.Err() != nil {
		return 0, context.Cause(w.ctx)
	}
	n, err := b.ReadCloser.Read(p)
	if b.sent += int64(n); b.sent == b.size {
		w.timer.Reset(w.limit * time.Duration(1+(b.size+digestBytes/2)/digestBytes))
	} else if n > 0 {
		w.timer.Reset(w.limit)
	}
	return n, err
}

type responseBody struct {
	io.ReadCloser
	watch *stallWatch
}

func (b *responseBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if n > 0 {
		b.watch.timer.Reset(b.watch.limit)
	}
	return n, b.watch.explain(err)
}

func (b *responseBody) Close() error {
	defer b.watch.end()
	return b.ReadCloser.Close()
}
