package backup

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"
)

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
		req.Body = &watchedBody{ReadCloser: req.Body, watch: w}
	}
	resp, err := g.next.RoundTrip(req)
	if err != nil {
		err = w.explain(err)
		w.end()
		return nil, err
	}
	w.timer.Reset(g.limit)
	resp.Body = &watchedBody{ReadCloser: resp.Body, watch: w, last: true}
	return resp, nil
}

type stallWatch struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	limit  time.Duration
	timer  *time.Timer
}

// explain replaces context.Canceled, which the S3 client does not retry, by the cause.
func (w *stallWatch) explain(err error) error {
	if err != nil && err != io.EOF && w.ctx.Err() != nil {
		return context.Cause(w.ctx)
	}
	return err
}

func (w *stallWatch) end() {
	w.timer.Stop()
	w.cancel(nil)
}

type watchedBody struct {
	io.ReadCloser
	watch *stallWatch
	last  bool // of the response
}

func (b *watchedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if n > 0 {
		b.watch.timer.Reset(b.watch.limit)
	}
	return n, b.watch.explain(err)
}

func (b *watchedBody) Close() error {
	if b.last {
		defer b.watch.end()
	}
	return b.ReadCloser.Close()
}
