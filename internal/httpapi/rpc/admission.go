package rpc

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"connectrpc.com/grpchealth"

	"github.com/raftsman/raftsman/api/raftsman/v1/raftsmanv1connect"
	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/auth/access"
	"github.com/raftsman/raftsman/internal/httpapi/guard"
	"github.com/raftsman/raftsman/internal/pki/tlsnet"
)

const (
	streamStall = 30 * time.Second // how long a client may take nothing of a stream
	envelope    = 4 << 10          // of a message, and some room for its compression
)

// admission stands before the services.
type admission struct {
	limits Limits
	hosts  guard.Hosts
	errors *connect.ErrorWriter
	// identify authenticates a request; nil on a gateway, whose nodes do.
	identify func(*http.Request) (auth.Caller, error)
	calls    chan struct{}
	streams  chan struct{}
}

func newAdmission(limits Limits, self func() string) *admission {
	return &admission{
		limits: limits, hosts: guard.Named(limits.AllowedHosts, self), errors: connect.NewErrorWriter(codecs()...),
		calls: make(chan struct{}, limits.MaxRequests), streams: make(chan struct{}, limits.MaxRequests),
	}
}

func (g *admission) wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := g.admit(w, r); err != nil {
			g.refuse(w, r, err)
			return
		}
		if r.Method == http.MethodOptions { // of a page that may call: its browser asks first
			w.WriteHeader(http.StatusNoContent)
			return
		}
		// Without TLS a node can't be told from a client.
		if peer := tlsnet.PeerOfRequest(r.Context()); peer.Encrypted && peer.Identity.Role == auth.Client {
			r.Header.Del(HeaderHops)
		}
		if g.identify != nil && !strings.HasPrefix(r.URL.Path, "/"+grpchealth.HealthV1ServiceName+"/") {
			caller, err := g.identify(r)
			if err != nil {
				g.refuse(w, r, explained(err))
				return
			}
			r = r.WithContext(auth.WithCaller(r.Context(), caller))
		}
		places := g.calls
		if isStream(r) {
			places = g.streams
		}
		select {
		case places <- struct{}{}:
			defer func() { <-places }()
		default:
			w.Header().Set("Retry-After", "1")
			g.refuse(w, r, refuse(connect.CodeResourceExhausted, "this node is already serving %d requests (--http-max-requests): retry soon, or use another node", cap(places)))
			return
		}
		// A copy: the server has to find its own body, to see that it was not read to its
		// end and that the connection can't be used again.
		var after []func()
		defer func() {
			for _, f := range after {
				f()
			}
		}()
		bounded := *r.WithContext(context.WithValue(r.Context(), afterKey{}, &after))
		bounded.Body = http.MaxBytesReader(w, r.Body, int64(g.limits.MaxRequestBytes)+envelope)
		if isStream(r) {
			rc := http.NewResponseController(w)
			_ = rc.SetReadDeadline(time.Time{}) // what can't be set is not set for others either
			w = &paced{ResponseWriter: w, rc: rc}
		}
		next.ServeHTTP(w, &bounded)
		if accepted := w.Header().Get("Accept-Post"); accepted != "" { // connect has answered 415, without a body
			fmt.Fprintf(w, "the Content-Type is %.100q: send Content-Type: application/json, or application/connect+json for a stream; this call takes %s\n", r.Header.Get("Content-Type"), accepted)
		}
	})
}

type afterKey struct{}

// afterAnswer has f called when the answer to ctx's request was written.
func afterAnswer(ctx context.Context, f func()) {
	if after, ok := ctx.Value(afterKey{}).(*[]func()); ok {
		*after = append(*after, f)
	} else {
		f()
	}
}

// isStream says whether a request's answer has no end by itself.
func isStream(r *http.Request) bool {
	return r.URL.Path == raftsmanv1connect.RecordServiceConsumeProcedure || strings.HasSuffix(r.URL.Path, "/Watch") ||
		strings.HasSuffix(r.URL.Path, "/ServerReflectionInfo")
}

// paced gives each write of a stream its own time.
type paced struct {
	http.ResponseWriter
	rc *http.ResponseController
}

func (p *paced) Write(b []byte) (int, error) {
	_ = p.rc.SetWriteDeadline(time.Now().Add(streamStall))
	return p.ResponseWriter.Write(b)
}

// Flush implements http.Flusher, which Connect wants.
func (p *paced) Flush() {
	_ = p.rc.SetWriteDeadline(time.Now().Add(streamStall))
	_ = p.rc.Flush()
	_ = p.rc.SetWriteDeadline(time.Time{}) // silence is no stall
}

func (p *paced) Unwrap() http.ResponseWriter { return p.ResponseWriter }

// refuse answers in the protocol of the one who asks.
func (g *admission) refuse(w http.ResponseWriter, r *http.Request, err *connect.Error) {
	if err.Code() == connect.CodeUnauthenticated {
		w.Header().Set("WWW-Authenticate", access.Challenge)
	}
	if g.errors.IsSupported(r) {
		_ = g.errors.Write(w, r, err) // an error means that the client has gone
		return
	}
	status := http.StatusForbidden
	if err.Code() == connect.CodeResourceExhausted {
		status = http.StatusTooManyRequests
	} else if err.Code() == connect.CodeUnauthenticated {
		status = http.StatusUnauthorized
	}
	http.Error(w, err.Message(), status)
}

// admit refuses what a web page elsewhere has sent.
func (g *admission) admit(w http.ResponseWriter, r *http.Request) *connect.Error {
	if no := g.hosts.Check(r); no != nil {
		return refuse(connect.CodePermissionDenied, "%s: %s", no.Reason, no.Remedy)
	}
	no, origin := guard.CrossSite(r), r.Header.Get("Origin")
	if no == nil || guard.Navigation(r) && !strings.HasPrefix(r.URL.Path, "/raftsman.") { // a gateway's /health.json, but no RPC
		return nil
	}
	if origin == "" {
		return refuse(connect.CodePermissionDenied, "%s", no.Reason)
	}
	if !slices.Contains(g.limits.AllowedOrigins, "*") && !slices.ContainsFunc(g.limits.AllowedOrigins, func(o string) bool { return strings.EqualFold(o, origin) }) {
		return refuse(connect.CodePermissionDenied, "%s: allow it with --http-allowed-origins", no.Reason)
	}
	h := w.Header()
	h.Set("Access-Control-Allow-Origin", origin)
	h.Add("Vary", "Origin")
	h.Set("Access-Control-Allow-Methods", "GET, POST")
	h.Set("Access-Control-Allow-Headers", "Authorization, Content-Type, Connect-Protocol-Version, Connect-Timeout-Ms, Grpc-Timeout, X-Grpc-Web, X-User-Agent")
	h.Set("Access-Control-Expose-Headers", "Grpc-Status, Grpc-Message, Grpc-Status-Details-Bin, "+HeaderAnswered+", "+HeaderWritten)
	h.Set("Access-Control-Max-Age", "600")
	return nil
}
