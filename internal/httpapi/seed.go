package httpapi

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/bootstrap/seed"
	"github.com/raftsman/raftsman/internal/etcd/etcdmember"
	"github.com/raftsman/raftsman/internal/security/access"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

// Seed is what a node needs to answer nodes and gateways that look for its cluster.
type Seed struct {
	Cluster, ClusterID        string
	JoinSecret, GatewaySecret seed.Secret                    // may be empty
	Etcd                      func() *etcdmember.Whereabouts // may be nil
}

// seedTokenSeconds is the lifetime of a token that is used at once. It allows for the clocks of
// the CA's holders to differ.
const seedTokenSeconds = 300

var errNoProof = &Error{Status: http.StatusForbidden, Text: seed.ErrNoProof.Error()}

func seedRoutes(mux routes, opts Options) {
	mux.HandleFunc("GET "+seed.PathStatus, func(w http.ResponseWriter, r *http.Request) {
		answer(w, r, opts, http.StatusOK, func(r *http.Request) (any, error) {
			status := seed.Status{Cluster: opts.Seed.Cluster, ClusterID: opts.Seed.ClusterID}
			if opts.Seed.Etcd != nil {
				status.Etcd = opts.Seed.Etcd()
			}
			if opts.Enrollment == nil {
				return status, nil
			}
			if err := seed.Admit(w, r, opts.Seed.JoinSecret, opts.Seed.GatewaySecret); err != nil && !opts.Access.Anonymous {
				opts.Access.Gate.Refused(secretCaller(r), err)
				return nil, errNoProof
			}
			status.CA, status.Generation = string(opts.Enrollment.Bundle()), pki.GenerationOf(opts.Keyring.Material().Leaf)
			return status, nil
		})
	})
	postWithSecret(mux, opts, seed.PathToken, opts.Seed.JoinSecret, func(r *http.Request, _ struct{}) (any, string, error) {
		token, err := opts.Enrollment.NewToken(r.Context(), enroll.TokenRequest{TTLSeconds: seedTokenSeconds})
		return token, "join token", err
	})
	postWithSecret(mux, opts, seed.PathGateway, opts.Seed.GatewaySecret, func(r *http.Request, want enroll.CertificateRequest) (any, string, error) {
		what := fmt.Sprintf("certificate of gateway %s for %v", want.Name, want.Hosts)
		for _, host := range want.Hosts {
			if strings.Contains(strings.ToLower(host), strings.TrimPrefix(pki.EtcdName(opts.Seed.Cluster), "etcd")) {
				return nil, what, refusal(http.StatusBadRequest, host+" is reserved for the embedded etcd", "remove it from --tls-hosts")
			}
		}
		want.Kind = enroll.KindGateway
		issued, err := opts.Enrollment.Issue(r.Context(), want)
		return issued, what, err
	})
}

// postWithSecret adds an audited route for callers that prove a secret.
func postWithSecret[In any](mux routes, opts Options, path string, secret seed.Secret, f func(*http.Request, In) (out any, audit string, err error)) {
	mux.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
		answer(w, r, opts, http.StatusOK, func(r *http.Request) (any, error) {
			var in In
			if err := securityBody(r, opts, &in); err != nil {
				return nil, err
			}
			if err := secret.Verify(w, r); err != nil {
				opts.Access.Gate.Refused(secretCaller(r), err)
				return nil, errNoProof
			}
			out, what, err := f(r, in)
			opts.Access.Gate.Changed(secretCaller(r), "POST "+path, auth.Cluster().String(), what, err)
			return out, err
		})
	})
}

func secretCaller(r *http.Request) *auth.Caller {
	return new(access.NewOrigin(access.EntryHTTP, r.RemoteAddr, tlsnet.PeerOfRequest(r.Context()), false).Caller(auth.Anonymous, "shared-secret"))
}
