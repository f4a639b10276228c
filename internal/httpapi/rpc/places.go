package rpc

import (
	"io"
	"net/http"
	"sync"
	"time"

	"connectrpc.com/connect"

	"github.com/raftsman/raftsman/internal/httpapi"
)

// While all places are taken, a request loses its place if its body takes longer than bodyGrace,
// or one write of its response longer than writeGrace.
const (
	bodyGrace  = 500 * time.Millisecond
	writeGrace = 5 * time.Second
)

// places bounds the requests that run at a time.
type places struct {
	limit int

	mu    sync.Mutex
	taken map[*admitted]struct{}
}

func newPlaces(limit int) *places { return &places{limit: limit, taken: map[*admitted]struct{}{}} }

// take returns a place for a request, or nil. If none is free, it evicts a stalled request.
func (ps *places) take(w http.ResponseWriter, r *http.Request) *admitted {
	now := time.Now()
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for other := range ps.taken {
		if len(ps.taken) < ps.limit {
			break
		}
		if other.evict(now) {
			delete(ps.taken, other)
		}
	}
	if len(ps.taken) >= ps.limit {
		return nil
	}
	p := &admitted{ResponseWriter: w, ReadCloser: r.Body, rc: http.NewResponseController(w), stream: httpapi.IsStream(r), began: now}
	ps.taken[p] = struct{}{}
	return p
}

// release must be called before the request's handler returns.
func (ps *places) release(p *admitted) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	delete(ps.taken, p)
}

// admitted is the body and the response writer of a request with a place. It notes when they wait for the client.
type admitted struct {
	http.ResponseWriter
	io.ReadCloser
	rc     *http.ResponseController
	stream bool
	began  time.Time

	mu                sync.Mutex
	readDue, writeDue time.Time // zero unless a read or a write is running
	progressed        time.Time // when the client last took a part of a large write
	evicted           bool
}

// evictStalled is evict, but spares a client that still reads.
func (p *admitted) evictStalled(now time.Time) {
	p.mu.Lock()
	stalled := now.Sub(p.progressed) > writeGrace
	p.mu.Unlock()
	if stalled {
		p.evict(now)
	}
}

// evict interrupts a read or write that is overdue, and reports whether there was one.
func (p *admitted) evict(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	past := time.Unix(1, 0)
	switch {
	case !p.writeDue.IsZero() && now.After(p.writeDue):
		// HTTP/1 reads the rest of the body before it writes.
		p.evicted = p.rc.SetWriteDeadline(past) == nil && p.rc.SetReadDeadline(past) == nil
	case !p.readDue.IsZero() && now.After(p.readDue):
		p.evicted = p.rc.SetReadDeadline(past) == nil
	}
	return p.evicted
}

// set changes one of the request's times.
func (p *admitted) set(due *time.Time, to time.Time) (evicted bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	*due = to
	return p.evicted
}

func (p *admitted) Read(b []byte) (int, error) {
	p.set(&p.readDue, p.began.Add(bodyGrace))
	n, err := p.ReadCloser.Read(b)
	if p.set(&p.readDue, time.Time{}) {
		return 0, refuse(connect.CodeResourceExhausted, "the request arrived too slowly while this node was at its limit (--http-max-requests): retry")
	}
	return n, err
}

func (p *admitted) Write(b []byte) (int, error) {
	p.beginWrite()
	defer p.set(&p.writeDue, time.Time{})
	return httpapi.WriteInSteps(p.ResponseWriter, b, func() { p.set(&p.progressed, time.Now()) })
}

// Flush implements http.Flusher, which Connect wants.
func (p *admitted) Flush() {
	p.beginWrite()
	_ = p.rc.Flush() // the next write fails too
	if evicted := p.set(&p.writeDue, time.Time{}); p.stream && !evicted {
		_ = p.rc.SetWriteDeadline(time.Time{}) // a stream may be silent
	}
}

// beginWrite gives each write of a stream its own deadline.
func (p *admitted) beginWrite() {
	now := time.Now()
	if evicted := p.set(&p.writeDue, now.Add(writeGrace)); p.stream && !evicted {
		_ = p.rc.SetWriteDeadline(now.Add(streamStall))
	}
}

func (p *admitted) Unwrap() http.ResponseWriter { return p.ResponseWriter }
