package rpc

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"connectrpc.com/grpchealth"

	"github.com/raftsman/raftsman/internal/auth"
	"github.com/raftsman/raftsman/internal/auth/access"
	"github.com/raftsman/raftsman/internal/httpapi"
	"github.com/raftsman/raftsman/internal/httpapi/guard"
	"github.com/raftsman/raftsman/internal/pki/tlsnet"
	"github.com/raftsman/raftsman/internal/schema"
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
	// Health checks need no login, so they have their own places.
	calls, streams, checks *places
}

func newAdmission(limits Limits, self func() string) *admission {
	return &admission{
		limits: limits, hosts: guard.Named(limits.AllowedHosts, self), errors: connect.NewErrorWriter(codecs()...),
		calls: newPlaces(limits.MaxRequests), streams: newPlaces(limits.MaxRequests), checks: newPlaces(limits.MaxRequests),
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
		isCheck := strings.HasPrefix(r.URL.Path, "/"+grpchealth.HealthV1ServiceName+"/")
		if g.identify != nil && !isCheck {
			caller, err := g.identify(r)
			if err != nil {
				g.refuse(w, r, explained(err))
				return
			}
			r = r.WithContext(auth.WithCaller(r.Context(), caller))
		}
		places, maxBody := g.calls, int64(g.limits.MaxRequestBytes)+envelope
		if isCheck {
			places, maxBody = g.checks, envelope
		} else if httpapi.IsStream(r) {
			places = g.streams
		}
		p := places.take(w, r)
		if p == nil {
			w.Header().Set("Retry-After", "1")
			g.refuse(w, r, refuse(connect.CodeResourceExhausted, "this node is already serving %d requests (--http-max-requests): retry soon, or use another node", places.limit))
			return
		}
		defer places.release(p)
		// A copy: the server has to find its own body, to see that it was not read to its
		// end and that the connection can't be used again.
		var after []func()
		defer func() {
			for _, f := range after {
				f()
			}
		}()
		bounded := *r.WithContext(context.WithValue(context.WithValue(r.Context(), admittedKey{}, p), afterKey{}, &after))
		bounded.Body = http.MaxBytesReader(w, p, maxBody)
		if strings.HasSuffix(r.URL.Path, "/ServerReflectionInfo") { // its body lasts as long as the stream
			_ = p.rc.SetReadDeadline(time.Time{})
		}
		next.ServeHTTP(p, &bounded)
		if accepted := w.Header().Get("Accept-Post"); accepted != "" { // connect has answered 415, without a body
			fmt.Fprintf(w, "the Content-Type is %.100q: send Content-Type: application/json, or application/connect+json for a stream; this call takes %s\n", r.Header.Get("Content-Type"), accepted)
		}
	})
}

type (
	admittedKey struct{}
	afterKey    struct{}
)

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
