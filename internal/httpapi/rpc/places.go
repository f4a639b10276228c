package rpc

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"github.com/raftsman/raftsman/internal/httpapi/owner"
	"github.com/raftsman/raftsman/internal/limits/fair"
)

// places bound the requests that are under way.
type places struct {
	// A call begins in working, and moves to waiting after owner.Patience. It may wait for a leader, replicas, a
	// quota, records or its client: a gateway cannot tell which. If waiting has no room for it, it stays, and gives way there.
	working, waiting *fair.Pool
	streams          *fair.Pool
	// control is for health checks, which need no login, and on a gateway for the routes of operators and the console.
	control *fair.Pool
}

func newPlaces(table *fair.Table, limit int64) places {
	return places{
		working: table.NewPool(fair.HTTPRequests, limit),
		waiting: table.NewPool(fair.HTTPWaiting, limit),
		streams: table.NewPool(fair.HTTPStreams, limit),
		control: table.NewPool(fair.HTTPControl, limit),
	}
}

// isStream reports whether a request's response may have no end.
func isStream(r *http.Request) bool {
	ends := func(suffix string) bool { return strings.HasSuffix(r.URL.Path, suffix) }
	return ends(".RecordService/Consume") || ends("/Watch") || ends("/ServerReflectionInfo") || ends("/api/dashboard/events") || ends("/api/dashboard/search")
}

// poolFor returns where a request begins.
func (ps places) poolFor(r *http.Request) *fair.Pool {
	switch {
	case isCheck(r):
		return ps.control
	case isStream(r):
		return ps.streams
	case ours(r.URL.Path), forRegistry(r):
		return ps.working
	}
	return ps.control
}

// A seat is the place of one request.
type seat struct {
	mu           sync.Mutex
	first, later fair.Hold
	moving       *time.Timer // nil unless it began in working
	left         bool
}

// take returns a place in a pool, or nil. It never waits: an unread body would hold up the other requests of an
// HTTP/2 connection.
func (ps places) take(pool *fair.Pool, request *owner.Request) *seat {
	s := &seat{
		first: pool.Hold(request.Client(), owner.Worker{Request: request}),
		later: ps.waiting.Hold(request.Client(), request),
	}
	if !s.first.Seize(1) {
		return nil
	}
	if pool == ps.working {
		s.moving = time.AfterFunc(owner.Patience, func() { s.move(request) })
	}
	return s
}

func (s *seat) move(request *owner.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.left || request.GivesWay() {
		return
	}
	if s.later.Seize(1) {
		s.first.Release()
	} else {
		owner.Worker{Request: request}.Overstays()
	}
}

func (s *seat) leave() {
	if s.moving != nil {
		s.moving.Stop()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.left = true
	s.first.Release()
	s.later.Release()
}

// largestOwner is the part of a refusal that names who holds most of a pool.
func largestOwner(pool *fair.Pool) string {
	who, held := pool.Largest()
	if held == 0 {
		return ""
	}
	return fmt.Sprintf(", most of all by %s", who)
}

// gaveWay returns the retriable error for a request that was interrupted, or nil. It is for one that has changed nothing.
func gaveWay(ctx context.Context) *connect.Error {
	cause := owner.Interruption(ctx)
	if cause == nil {
		return nil
	}
	err := refuse(connect.CodeResourceExhausted, "%w: retry soon, or use another node", cause)
	err.Meta().Set("Retry-After", "1")
	return err
}

// gaveWayInDoubt is gaveWay for a request that may have changed something.
func gaveWayInDoubt(ctx context.Context) *connect.Error {
	cause := owner.Interruption(ctx)
	if cause == nil {
		return nil
	}
	err := refuse(connect.CodeUnavailable, "the outcome is unknown: %w", cause)
	err.Meta().Set("Retry-After", "1")
	return err
}

// streamWriter gives each write of a stream its own deadline.
type streamWriter struct {
	http.ResponseWriter
	controller *http.ResponseController
}

func (w streamWriter) Write(p []byte) (int, error) {
	w.allow(time.Now().Add(streamStall))
	return w.ResponseWriter.Write(p)
}

// Flush implements http.Flusher, which Connect wants.
func (w streamWriter) Flush() {
	w.allow(time.Now().Add(streamStall))
	_ = w.controller.Flush() // the next write fails too
	w.allow(time.Time{})     // a stream may be silent
}

func (w streamWriter) allow(until time.Time) {
	_ = w.controller.SetWriteDeadline(until) // where that fails, the server's own deadline ends the stream
}

func (w streamWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
