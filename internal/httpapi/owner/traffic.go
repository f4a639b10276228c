package owner

import (
	"io"
	"net/http"
	"time"

	"github.com/raftsman/raftsman/internal/limits/fair"
)

// A client has stalled when it has kept the server waiting: for readGrace for a request or the next bodyStep bytes of
// its body, or for writeGrace for the next writeStep bytes of a response. A slower body is spared while its pace will
// complete it within ReadTimeout, and can be up to maxLead ahead of that pace.
const (
	readGrace = 250 * time.Millisecond
	bodyStep  = 4 << 10
	maxLead   = time.Second

	writeGrace = 5 * time.Second
	writeStep  = 128 << 10
	// connectionWriteGrace is shorter, because a probe may be waiting for the connection's place.
	connectionWriteGrace = 2 * time.Second
)

// ReadTimeout is how long a request may take to arrive.
const ReadTimeout = 15 * time.Second

// traffic is how a request's bytes move. The socket cannot show when a handler waits for its client: the
// server always reads it, and HTTP/2 has its own flow control. It is under Request.mu.
type traffic struct {
	reading, writing time.Time     // when the running read, or step of a write, began; else zero
	owed             time.Duration // that earlier reads have waited, less what their bytes were worth
	progressed       time.Time
	bodyLeft         bool

	client         *fair.Client // nil until the request has an owner
	received, sent int64        // that the client has not been told of
}

func (t *traffic) blocked() bool { return !t.reading.IsZero() || !t.writing.IsZero() }

func (t *traffic) stalled(now time.Time, writeGrace time.Duration) bool {
	if !t.writing.IsZero() {
		return now.Sub(t.writing) > writeGrace
	}
	return !t.reading.IsZero() && t.owed+now.Sub(t.reading) > readGrace
}

// report adds the bytes to a client's counters, if there is one.
func (t *traffic) report(client *fair.Client) {
	if client == nil {
		return
	}
	client.Received.Add(t.received)
	client.Sent.Add(t.sent)
	t.received = 0
	t.sent = 0
}

// mark sets one of the traffic's times to now.
func (r *Request) mark(began *time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	*began = time.Now()
}

type body struct {
	io.ReadCloser
	request *Request
	length  int64 // -1 if it is unknown
	bytes   int   // since the last full bodyStep; under Request.mu
}

func (b *body) Read(p []byte) (int, error) {
	b.request.mark(&b.request.traffic.reading)
	n, err := b.ReadCloser.Read(p)
	b.received(n, err != nil)
	return n, err
}

// Close can wait too, because HTTP/1 reads the rest of the body.
func (b *body) Close() error {
	b.request.mark(&b.request.traffic.reading)
	defer b.received(0, true)
	return b.ReadCloser.Close()
}

// received ends a read, whose bytes make up for some waiting. A full bodyStep makes up for all of it.
func (b *body) received(n int, ended bool) {
	now := time.Now()
	b.request.mu.Lock()
	defer b.request.mu.Unlock()
	t := &b.request.traffic
	if !t.reading.IsZero() { // Close may have run beside a read
		t.owed += now.Sub(t.reading)
	}
	if b.bytes+n >= bodyStep {
		t.owed = min(t.owed, 0)
	}
	if b.length > 0 {
		worth := ReadTimeout * time.Duration(n) / time.Duration(b.length)
		t.owed = max(t.owed-worth, -maxLead)
	}
	b.bytes = (b.bytes + n) % bodyStep
	t.reading = time.Time{}
	t.progressed = now
	t.bodyLeft = t.bodyLeft && !ended
	t.received += int64(n)
	t.report(t.client)
}

type writer struct {
	http.ResponseWriter
	request *Request
	begun   bool
}

// begin tells the client if this is the last response on its connection.
func (w *writer) begin() {
	if c := w.request.conn; !w.begun && c != nil && c.leaving.Load() != nil {
		w.Header().Set("Connection", "close")
	}
	w.begun = true
}

func (w *writer) WriteHeader(status int) {
	w.begin()
	w.ResponseWriter.WriteHeader(status)
}

// Write works in steps, which tells a slow client from a stalled one.
func (w *writer) Write(p []byte) (written int, _ error) {
	w.begin()
	for {
		w.request.mark(&w.request.traffic.writing)
		n, err := w.ResponseWriter.Write(p[written:min(written+writeStep, len(p))])
		w.sent(n)
		written += n
		if err != nil || written == len(p) {
			return written, err
		}
	}
}

func (w *writer) sent(n int) {
	w.request.mu.Lock()
	defer w.request.mu.Unlock()
	t := &w.request.traffic
	t.writing = time.Time{}
	t.progressed = time.Now()
	t.sent += int64(n)
	t.report(t.client)
}

// FlushError is for http.ResponseController.
func (w *writer) FlushError() error {
	w.begin()
	w.request.mark(&w.request.traffic.writing)
	defer w.sent(0)
	return w.request.controller.Flush()
}

// Flush implements http.Flusher.
func (w *writer) Flush() { _ = w.FlushError() } // the next write fails too

// SetWriteDeadline is for http.ResponseController. An interrupted request keeps the deadline that it has.
func (w *writer) SetWriteDeadline(deadline time.Time) error {
	r := w.request
	r.control.Lock()
	defer r.control.Unlock()
	if r.interrupted {
		return nil
	}
	return r.controller.SetWriteDeadline(deadline)
}

func (w *writer) Unwrap() http.ResponseWriter { return w.ResponseWriter }
