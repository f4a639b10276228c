package owner

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/security/auth"
)

// A Request is one HTTP request as a holder of pools.
type Request struct {
	table      *fair.Table
	conn       *conn // nil unless it came through Listen
	sender     sender
	http2      bool
	began      time.Time
	firstByte  time.Time
	cancel     context.CancelCauseFunc
	controller *http.ResponseController

	// These belong to the handler's goroutine, until Identify has returned.
	client *fair.Client
	member *fair.Member // nil if the connection stands for the request

	control  sync.Mutex // held while deadlines are set
	finished bool

	mu            sync.Mutex
	traffic       traffic
	interruptible bool
	waits         bool
	overstays     bool // see Worker.Overstays
	endless       bool
	cause         error // why it has to give way
	interrupted   bool
	settling      *time.Timer
}

type requestKey struct{}

// Of returns the request that Watch has put into ctx, or nil.
func Of(ctx context.Context) *Request {
	r, _ := ctx.Value(requestKey{}).(*Request)
	return r
}

// Watch gives each request a Request, unless it has one. trusted says whether the other end may speak for
// clients. With nil nobody may.
func Watch(table *fair.Table, trusted func(*http.Request) bool, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, hr *http.Request) {
		if Of(hr.Context()) != nil {
			next.ServeHTTP(w, hr)
			return
		}
		ctx, cancel := context.WithCancelCause(hr.Context())
		defer cancel(nil)
		now := time.Now()
		r := &Request{
			table:      table,
			sender:     senderOf(hr, trusted != nil && trusted(hr)),
			http2:      hr.ProtoMajor == 2,
			began:      now,
			firstByte:  now,
			cancel:     cancel,
			controller: http.NewResponseController(w),
			traffic:    traffic{progressed: now, bodyLeft: hr.ContentLength != 0},
		}
		r.conn, _ = ctx.Value(connKey{}).(*conn)
		if r.conn != nil {
			r.conn.begin(r)
		}
		defer r.finish()
		watched := hr.WithContext(context.WithValue(ctx, requestKey{}, r)) // a copy: the server must find its own body
		watched.Body = &body{ReadCloser: hr.Body, request: r, length: hr.ContentLength}
		next.ServeHTTP(&writer{ResponseWriter: w, request: r}, watched)
	})
}

func (r *Request) finish() {
	r.control.Lock()
	r.finished = true
	r.control.Unlock()
	r.mu.Lock()
	if r.settling != nil {
		r.settling.Stop()
	}
	r.mu.Unlock()
	client := r.Client()
	r.mu.Lock()
	r.traffic.report(client)
	r.mu.Unlock()
	if r.conn != nil {
		r.conn.end(r)
	}
	if r.member != nil {
		r.member.Leave()
	}
}

// FirstByte returns when the request began to arrive. Over HTTP/2, and after a TLS handshake, that is when its
// headers were complete.
func (r *Request) FirstByte() time.Time { return r.firstByte }

// Identify counts the request for a caller, unless it has an owner already. It returns the caller with that owner.
// Only the request's handler may call it.
func (r *Request) Identify(caller auth.Caller) auth.Caller {
	if r.client == nil {
		id := caller.Identity(r.sender.clientID())
		if r.sender.passedOn || !id.Host.IsValid() {
			id.Host = r.sender.host
		}
		r.join(id)
	}
	caller.Owner = &r.client.Identity
	return caller
}

// Client returns whom the request counts for. Without a call of Identify that is somebody who has not logged in.
func (r *Request) Client() *fair.Client {
	if r.client == nil {
		r.Identify(auth.Caller{Principal: auth.Anonymous})
	}
	return r.client
}

func (r *Request) join(id fair.Identity) {
	if r.conn != nil {
		r.client = r.conn.adopt(r, id)
	}
	if r.client == nil {
		r.member = r.table.Join(id, r.GiveWay)
		r.client = r.member.Client
	}
	r.client.Requests.Add(1)
	if r.client.Software() != r.sender.software {
		r.client.SetSoftware(strings.Clone(r.sender.software))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.traffic.client = r.client
}

// sharesConnection reports whether the connection carries the requests of many clients.
func (r *Request) sharesConnection() bool { return r.http2 && r.sender.passedOn }

// Stream notes that the response may have no end, and can be cut off at any time. It reports whether the
// connection has a place, without which the stream must be refused. It comes after Identify.
func (r *Request) Stream() bool {
	r.change(func() {
		r.interruptible = true
		r.endless = true
	})
	return r.conn == nil || r.conn.placed.Load()
}
