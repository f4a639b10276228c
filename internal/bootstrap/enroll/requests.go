package enroll

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/units"
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
)

// The methods in this file answer the routes in api.go. But for Enroll, their callers have been
// authorized. A node without the CA's key passes the request on to a holder. Errors are an *Error,
// or those of cluster.Store.

const (
	maxTokenTTL       = 30 * 24 * time.Hour
	maxCertificateTTL = 10 * 365 * 24 * time.Hour
	maxHosts          = 100
)

// Bundle returns the CAs that clients need to trust, in PEM.
func (s *Service) Bundle() []byte {
	return pki.EncodeCertificates(s.creds.Keyring.Material().CAs...) // the operator's file may hold more than certificates
}

// StatusOf says how a cluster is secured. It lists the nodes that are registered or hold replicas.
func StatusOf(v *cluster.View) Status {
	record, ids := recordOf(v), v.Holders()
	status := Status{Generation: record.Generation, Fingerprint: record.Fingerprint, Rotating: record.Rotating, Nodes: []NodeStatus{}}
	for id := range v.Nodes {
		ids[id] = true
	}
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		n, registered := v.Nodes[id]
		status.Nodes = append(status.Nodes, NodeStatus{
			Node: id, Registered: registered, Secured: !n.Security.Expires.IsZero(), Plaintext: n.Security.Plaintext, ReportOnly: n.Security.ReportOnly,
			Expires: n.Security.Expires, Generation: n.Security.Generation, HoldsCA: slices.Contains(record.Holders, id), OpenListeners: openListeners(n),
		})
	}
	return status
}

// openListeners returns a node's Kafka listeners that do not require TLS. If the node is open as a whole and does not
// name them, all count.
func openListeners(n cluster.Node) []cluster.OpenListener {
	open := slices.Clone(n.OpenListeners)
	requiresTLS := !n.Security.Expires.IsZero() && !n.Security.Plaintext
	named := func(addr string) bool {
		return slices.ContainsFunc(n.OpenListeners, func(l cluster.OpenListener) bool { return l.Addr == addr })
	}
	if n.Kafka == "" || requiresTLS || named(n.Kafka) {
		return open
	}
	all := n.Listeners
	if len(all) == 0 {
		all = map[string]string{"default": n.Kafka}
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if !named(all[name]) {
			open = append(open, cluster.OpenListener{Name: name, Addr: all[name], Security: "plaintext", Mechanisms: []string{}})
		}
	}
	return open
}

// withAuthority answers here, or has a holder answer.
func withAuthority[Out any](ctx context.Context, s *Service, path string, in any, here func(*pki.Authority) (Out, error)) (out Out, err error) {
	step, _ := in.(Step)
	switch own := s.authority.Load(); {
	case !s.creds.BuiltIn():
		return out, refuse(http.StatusConflict, "this cluster uses certificates from --tls-cert, and has no CA of its own")
	case s.holds(recordOf(s.Store.View())), own != nil && step.Force && path == PathRotate:
		return here(own)
	case auth.CallerOf(ctx).Role == auth.Node: // it asks the next holder itself
		return out, refuse(http.StatusServiceUnavailable, "node %d does not have the CA's current key yet", s.Self)
	}
	return out, s.askHolder(ctx, path, in, &out)
}

// Enroll issues a node's certificate, to a caller with a token or with that node's certificate.
func (s *Service) Enroll(ctx context.Context, e Enrollment) (Issued, error) {
	caller, v := auth.CallerOf(ctx), s.Store.View()
	itself := caller.Role == auth.Node && caller.Principal == pki.NodeIdentity(e.Node).Principal()
	provisional := caller.Role == auth.Node && caller.Principal == pki.NodeIdentity(0).Principal()
	switch {
	case e.Node < 0 || len(e.Hosts) > maxHosts:
		return Issued{}, refuse(http.StatusBadRequest, "the node id must not be negative, and there may be at most %d hosts", maxHosts)
	case e.Token == "" && !itself && !provisional:
		return Issued{}, refuse(http.StatusForbidden, "a node's certificate takes a join token, or that node's current certificate")
	case e.Token == "" && v.Retired()[e.Node]:
		return Issued{}, refuse(http.StatusForbidden, "node %d was decommissioned", e.Node)
	}
	return withAuthority(ctx, s, PathEnroll, e, func(a *pki.Authority) (Issued, error) {
		if e.Token != "" {
			if err := a.CheckToken(e.Token, time.Now()); err != nil {
				return Issued{}, refuse(http.StatusForbidden, "%v: raftsman security join-token makes a new one", err)
			}
		}
		subject := nodeSubject(e.Node, e.Hosts)
		if max(v.Level.Level, v.Nodes[e.Node].Level) < featurelevel.Evidence {
			subject.NoStart = false // an older node would find half of that life over, and renew every second
		}
		issued, err := issue(a, e.Request, subject)
		if err == nil && e.Token == "" && itself && slices.Contains(recordOf(v).Holders, e.Node) {
			issued.Authority = a
		}
		return issued, err
	})
}

func issue(a *pki.Authority, request string, subject pki.Subject) (Issued, error) {
	chain, err := a.Issue(request, subject, time.Now())
	if err != nil {
		return Issued{}, refuse(http.StatusBadRequest, "%v", err)
	}
	return Issued{Chain: chain, CA: a.Bundle()}, nil
}

func lifetime(seconds int64, most time.Duration) (time.Duration, error) {
	if seconds < 1 || seconds > int64(most.Seconds()) {
		return 0, refuse(http.StatusBadRequest, "the time to live must be from 1s to %s", units.FormatDuration(most))
	}
	return time.Duration(seconds) * time.Second, nil
}

// NewToken makes a join token.
func (s *Service) NewToken(ctx context.Context, r TokenRequest) (JoinToken, error) {
	ttl, err := lifetime(r.TTLSeconds, maxTokenTTL)
	if err != nil {
		return JoinToken{}, err
	}
	return withAuthority(ctx, s, PathTokens, r, func(a *pki.Authority) (JoinToken, error) { return newToken(a, ttl), nil })
}

func newToken(a *pki.Authority, ttl time.Duration) JoinToken {
	expires := time.Now().Add(ttl).UTC().Truncate(time.Second)
	return JoinToken{a.NewToken(expires), expires}
}

// Issue makes the certificate of a client, a gateway or etcdctl.
func (s *Service) Issue(ctx context.Context, r CertificateRequest) (Issued, error) {
	ttl, err := lifetime(r.TTLSeconds, maxCertificateTTL)
	if err != nil {
		return Issued{}, err
	}
	subject := pki.Subject{Identity: pki.Identity{Name: r.Name}, Etcd: r.Kind == KindEtcd, Lifetime: ttl}
	if r.Kind == KindGateway {
		subject.Role, subject.Hosts = auth.Gateway, r.Hosts
		subject.NoStart = ttl >= nodeLifetime // the start tells when a short-lived one is due
	}
	switch err := auth.CheckUserName(r.Name); {
	case r.Kind != KindClient && r.Kind != KindGateway && r.Kind != KindEtcd:
		return Issued{}, refuse(http.StatusBadRequest, "the kind must be %s, %s or %s", KindClient, KindGateway, KindEtcd)
	case err != nil:
		return Issued{}, refuse(http.StatusBadRequest, "%v", err)
	case (r.Kind == KindGateway) != (len(r.Hosts) > 0) || len(r.Hosts) > maxHosts:
		return Issued{}, refuse(http.StatusBadRequest, "a gateway's certificate needs the hosts at which clients reach it, and no other kind takes any")
	}
	return withAuthority(ctx, s, PathCertificates, r, func(a *pki.Authority) (Issued, error) { return issue(a, r.Request, subject) })
}

// Rotate makes a new CA. Nodes then get certificates from it, and trust both.
func (s *Service) Rotate(ctx context.Context, step Step) (Status, error) {
	return s.advance(ctx, PathRotate, step, func(a *pki.Authority, generation int64) (*pki.Authority, error) {
		if a.Previous != "" {
			return nil, refuse(http.StatusConflict, "a rotation is under way: finish it with raftsman security retire-ca")
		}
		return a.Rotate(generation, time.Now())
	})
}

// Retire ends the trust in the previous CA.
func (s *Service) Retire(ctx context.Context, step Step) (Status, error) {
	return s.advance(ctx, PathRetire, step, func(a *pki.Authority, generation int64) (*pki.Authority, error) {
		if a.Previous == "" {
			return nil, refuse(http.StatusConflict, "no rotation is under way: raftsman security rotate-ca starts one")
		}
		return a.Retire(generation), nil
	})
}

// advance makes the next generation. It is on disk before etcd names it, and in use only afterwards.
func (s *Service) advance(ctx context.Context, path string, step Step, next func(*pki.Authority, int64) (*pki.Authority, error)) (Status, error) {
	return withAuthority(ctx, s, path, step, func(*pki.Authority) (Status, error) {
		s.changing.Lock()
		defer s.changing.Unlock()
		own, status := s.authority.Load(), StatusOf(s.Store.View())
		made, err := next(own, max(own.Generation, status.Generation)+1)
		if err != nil {
			return status, err
		}
		if behind := status.Behind(); len(behind) > 0 && !step.Force {
			return status, refuse(http.StatusConflict, "nodes %v are down, not secured, or still taking up the current CA: wait, or use --force, after which they may need a join token", behind)
		}
		// An earlier attempt whose outcome is unknown may be the one that etcd has.
		if earlier, _ := readAuthority(s.creds.Dir.nextAuthority()); earlier != nil && earlier.Generation == made.Generation {
			made = earlier
		} else if err := writeAuthority(s.creds.Dir.nextAuthority(), made); err != nil {
			return status, fmt.Errorf("save the new CA: %w", err)
		}
		var record cluster.Security
		rev, err := s.Store.EditSecurity(ctx, func(r *cluster.Security) error {
			if r.Generation >= made.Generation && r.Fingerprint != made.Fingerprint() || r.Generation > made.Generation {
				return refuse(http.StatusConflict, "the CA was changed meanwhile: see raftsman security status")
			}
			s.describe(r, made)
			r.Holders = withoutReplaced(s.Store.View(), r.Holders, s.Self)
			record = *r
			return nil
		})
		if err != nil {
			return status, err
		}
		wait, cancel := context.WithTimeout(ctx, requestTimeout/2)
		defer cancel()
		_ = s.Store.AwaitRevision(wait, rev) // it is in etcd either way
		status.Generation, status.Fingerprint, status.Rotating = record.Generation, record.Fingerprint, record.Rotating
		return status, s.adoptNext(record)
	})
}
