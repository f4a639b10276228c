package rpc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"connectrpc.com/grpchealth"

	"github.com/raftsman/raftsman/api/raftsman/v1/raftsmanv1connect"
	"github.com/raftsman/raftsman/internal/httpapi/owner"
	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/schema"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/guard"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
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
	// identify authenticates a request. On a gateway, whose nodes do that, it only tells clients apart.
	identify func(*http.Request) (auth.Caller, error)
	// seesOwners reports whether the caller in ctx may be told who fills a pool.
	seesOwners func(context.Context) bool
	clients    *fair.Table
	places     places
}

func newAdmission(limits Limits, clients *fair.Table, self func() string) *admission {
	return &admission{
		limits:     limits,
		hosts:      guard.Named(limits.AllowedHosts, self),
		errors:     connect.NewErrorWriter(codecs()...),
		identify:   unverifiedCaller,
		seesOwners: func(context.Context) bool { return false },
		clients:    clients,
		places:     newPlaces(clients, int64(limits.MaxRequests)),
	}
}

func isCheck(r *http.Request) bool {
	return strings.HasPrefix(r.URL.Path, "/"+grpchealth.HealthV1ServiceName+"/")
}

func (g *admission) wrap(next http.Handler) http.Handler {
	return owner.Watch(g.clients, nil, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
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
		ctx := r.Context()
		request := owner.Of(ctx)
		request.Interruptible()
		if !isCheck(r) {
			caller, err := g.identify(r)
			if err != nil {
				g.refuse(w, r, explained(err))
				return
			}
			ctx = auth.WithCaller(ctx, request.Identify(caller))
		}
		seat, err := g.seat(ctx, w, r)
		if err != nil {
			w.Header().Set("Retry-After", "1")
			g.refuse(w, r, withWritten(r, err, "no"))
			return
		}
		defer seat.leave()
		g.serve(ctx, w, r, next)
	}))
}

// seat finds a place for a request that has its owner.
func (g *admission) seat(ctx context.Context, w http.ResponseWriter, r *http.Request) (*seat, *connect.Error) {
	request := owner.Of(ctx)
	request.Client() // a health check has no caller
	if isStream(r) && !request.Stream() {
		w.Header().Set("Connection", "close")
		return nil, refuse(connect.CodeUnavailable, "all HTTP connections of this node are in use: use another node, or raise its open-file limit")
	}
	pool := g.places.poolFor(r)
	if taken := g.places.take(pool, request); taken != nil {
		return taken, nil
	}
	return nil, refuse(connect.CodeResourceExhausted, "all %d places of %s (--http-max-requests) are taken%s: retry soon, or use another node",
		pool.Size(), pool.Name, g.blame(ctx, pool))
}

// blame is largestOwner, for a caller who may know.
func (g *admission) blame(ctx context.Context, pool *fair.Pool) string {
	if !g.seesOwners(ctx) {
		return ""
	}
	return largestOwner(pool)
}

// withWritten sets HeaderWritten if the error is that of a Produce.
func withWritten(r *http.Request, err *connect.Error, written string) *connect.Error {
	if r.URL.Path == raftsmanv1connect.RecordServiceProduceProcedure {
		err.Meta().Set(HeaderWritten, written)
	}
	return err
}

// serve runs a request that has a place.
func (g *admission) serve(ctx context.Context, w http.ResponseWriter, r *http.Request, next http.Handler) {
	var after []func()
	defer func() {
		for _, f := range after {
			f()
		}
	}()
	maxBody := int64(g.limits.MaxRequestBytes) + envelope
	if isCheck(r) {
		maxBody = envelope
	}
	// A copy: the server has to find its own body, to see that it was not read to its
	// end and that the connection can't be used again.
	bounded := r.WithContext(context.WithValue(ctx, afterKey{}, &after))
	bounded.Body = http.MaxBytesReader(w, interruptedBody{ReadCloser: r.Body, request: r}, maxBody)
	controller := http.NewResponseController(w)
	if strings.HasSuffix(r.URL.Path, "/ServerReflectionInfo") { // its body lasts as long as the stream
		_ = controller.SetReadDeadline(time.Time{})
	}
	if isStream(r) {
		w = streamWriter{ResponseWriter: w, controller: controller}
	}
	next.ServeHTTP(w, bounded)
	if accepted := w.Header().Get("Accept-Post"); accepted != "" { // connect has answered 415, without a body
		fmt.Fprintf(w, "the Content-Type is %.100q: send Content-Type: application/json, or application/connect+json for a stream; this call takes %s\n", r.Header.Get("Content-Type"), accepted)
	}
}

// interruptedBody fails with a retriable error when its request has given way.
type interruptedBody struct {
	io.ReadCloser
	request *http.Request
}

func (b interruptedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err == nil || errors.Is(err, io.EOF) {
		return n, err
	}
	if gave := gaveWay(b.request.Context()); gave != nil {
		return 0, withWritten(b.request, gave, "no")
	}
	return n, err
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

// refuse answers in the protocol of the one who asks.
func (g *admission) refuse(w http.ResponseWriter, r *http.Request, err *connect.Error) {
	if err.Code() == connect.CodeUnauthenticated {
		w.Header().Set("WWW-Authenticate", access.Challenge)
	}
	if after := err.Meta().Get("Retry-After"); after != "" {
		w.Header().Set("Retry-After", after)
		err.Meta().Del("Retry-After")
	}
	if forRegistry(r) {
		refuseForRegistry(w, err)
		return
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
	} else if err.Code() == connect.CodeUnavailable {
		status = http.StatusServiceUnavailable
	}
	http.Error(w, err.Message(), status)
}

func forRegistry(r *http.Request) bool { return strings.HasPrefix(r.URL.Path, schema.RegistryPath) }

// refuseForRegistry answers as the schema registry does, whose clients retry after a 503.
func refuseForRegistry(w http.ResponseWriter, err *connect.Error) {
	status := http.StatusServiceUnavailable
	if err.Code() == connect.CodePermissionDenied {
		status = http.StatusForbidden
	} else if w.Header().Get("Retry-After") == "" && err.Code() == connect.CodeResourceExhausted {
		status = http.StatusRequestEntityTooLarge
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]any{"error_code": status, "message": err.Message()}) // an error means that the client has gone
}

// admit refuses what a web page elsewhere has sent.
func (g *admission) admit(w http.ResponseWriter, r *http.Request) *connect.Error {
	// Serializers call the registry by the names of load balancers, and cannot send guard.HeaderProgram.
	if no := g.hosts.Check(r); no != nil && (!forRegistry(r) || guard.FromBrowser(r)) {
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
