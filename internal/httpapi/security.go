package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

// Whoami is the body of GET /whoami.
type Whoami struct {
	Principal string `json:"principal"`
	Mechanism string `json:"mechanism,omitempty"`
	Superuser bool   `json:"superuser"`
	// Groups are those that the caller's token names.
	Groups []string `json:"groups,omitempty"`
	// UnknownGroups says that it does not tell them, so every group's deny applies.
	UnknownGroups bool `json:"unknown_groups,omitempty"`
	// Cluster are the operations that the caller may do on the cluster.
	Cluster []auth.Operation `json:"cluster_operations"`
}

func whoami(gate *access.Gate, caller auth.Caller) Whoami {
	who := Whoami{Principal: caller.Principal, Mechanism: caller.Mechanism, Groups: caller.Groups, Superuser: gate.Super(&caller), Cluster: []auth.Operation{}}
	who.UnknownGroups = caller.UnknownGroups
	for _, op := range auth.ClusterType.Operations() {
		if gate.Permits(&caller, op, auth.Cluster()) {
			who.Cluster = append(who.Cluster, op)
		}
	}
	return who
}

// PathCheckToken takes a TokenCheck, and responds with an access.TokenReport.
const PathCheckToken = "/security/check-token"

// TokenCheck asks what a login with a token would yield.
type TokenCheck struct {
	Token string `json:"token"`
}

var errNotSecured = refusal(http.StatusConflict, "this node is not secured", "start it with --secure: docs/operations/security.md")

// security adds the routes of Options.Enrollment, which a node without security answers too.
func security(mux routes, opts Options) {
	seedRoutes(mux, opts)
	s := opts.Enrollment
	read := func(path string, f func(*http.Request) (any, error)) {
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) { answer(w, r, opts, http.StatusOK, f) })
	}
	read("/whoami", func(r *http.Request) (any, error) { return whoami(opts.Access.Gate, auth.CallerOf(r.Context())), nil })
	read(enroll.PathStatus, func(*http.Request) (any, error) { return enroll.StatusOf(opts.Operator.View()), nil })
	mux.HandleFunc("GET "+enroll.PathCA, func(w http.ResponseWriter, r *http.Request) {
		if s == nil {
			answer(w, r, opts, 0, func(*http.Request) (any, error) { return nil, errNotSecured })
			return
		}
		w.Header().Set("Content-Type", "application/x-pem-file")
		w.Write(s.Bundle()) // an error means that the client has gone
	})
	postSecurity(mux, opts, PathCheckToken, func(ctx context.Context, in TokenCheck) (access.TokenReport, error) {
		return opts.Access.Gate.CheckToken(ctx, in.Token), nil
	})
	postSecurity(mux, opts, enroll.PathTokens, s.NewToken)
	postSecurity(mux, opts, enroll.PathCertificates, s.Issue)
	postSecurity(mux, opts, enroll.PathRotate, s.Rotate)
	postSecurity(mux, opts, enroll.PathRetire, s.Retire)
	postSecurity(mux, opts, enroll.PathExport, s.Export)
	mux.HandleFunc("POST "+enroll.PathEnroll, func(w http.ResponseWriter, r *http.Request) {
		answer(w, r, opts, http.StatusOK, func(r *http.Request) (any, error) { return enrollNode(r, opts) })
	})
}

func postSecurity[In, Out any](mux routes, opts Options, path string, f func(context.Context, In) (Out, error)) {
	mux.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
		answer(w, r, opts, http.StatusOK, func(r *http.Request) (any, error) {
			var in In
			if err := securityBody(r, opts, &in); err != nil {
				return nil, err
			}
			return f(r.Context(), in)
		})
	})
}

func securityBody(r *http.Request, opts Options, into any) error {
	switch {
	case opts.Enrollment == nil:
		return errNotSecured
	case !tlsnet.PeerOfRequest(r.Context()).Encrypted:
		return refusal(http.StatusForbidden, "this route is served only over TLS", "use https")
	}
	return errors.Join(byProgram(r), body(r, into))
}

// enrollNode is recorded here, because the request's body holds the token.
func enrollNode(r *http.Request, opts Options) (any, error) {
	var e enroll.Enrollment
	if err := securityBody(r, opts, &e); err != nil {
		return nil, err
	}
	from := access.NewOrigin(access.EntryHTTP, r.RemoteAddr, tlsnet.PeerOfRequest(r.Context()), false)
	caller, err := from.Caller(auth.Anonymous, "join-token"), error(nil)
	if e.Token == "" || from.Identity.Role == auth.Node {
		if caller, err = opts.Access.Identify(r); err != nil {
			return nil, err
		}
	}
	issued, err := opts.Enrollment.Enroll(auth.WithCaller(r.Context(), caller), e)
	if err != nil && e.Token != "" {
		opts.Access.Gate.Refused(&caller, err)
	} else {
		opts.Access.Gate.Changed(&caller, "POST "+enroll.PathEnroll, auth.Cluster().String(), fmt.Sprintf("certificate of node %d for %v", e.Node, e.Hosts), err)
	}
	return issued, err
}
