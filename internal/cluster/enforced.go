package cluster

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// A node without a certificate changes etcd for any client, so it must not run in a secured
// cluster. Its own disk and flags may be lost, and the other nodes may be down. The secured nodes
// therefore record their mode in a key that outlives their leases.

// Enforced is the key that says whether security is enforced. It exists once any node has run
// secured, and every value but false means yes.
func (k Keys) Enforced() string { return k.base + "security-enforced" }

// ErrUnsecured refuses a node without a certificate.
var ErrUnsecured = errors.New("the cluster is secured, and this node has no certificate: start it with --join and --join-token-file " +
	"(raftsman security join-token), or with --tls-cert, --tls-key and --tls-ca if the cluster uses your own CA; " +
	"if no secured node is left, see docs/operations/security.md")

// Unsecured reports whether this store belongs to a node without a certificate.
func (s *Store) Unsecured() bool { return s.opts.Unsecured }

// securityModes counts the registered nodes that have a certificate, those of them that refuse
// plaintext, and those that serve every client.
func (v *View) securityModes() (secured, strict, open int) {
	for _, n := range v.Nodes {
		if n.Security.Expires.IsZero() {
			continue
		}
		secured++
		if !n.Security.Plaintext {
			strict++
		} else if n.Security.ReportOnly {
			open++
		}
	}
	return secured, strict, open
}

// size counts the nodes that are registered or hold replicas, so it does not drop when leases expire.
func (v *View) size() int {
	n := len(v.Nodes)
	for id := range v.Holders() {
		if _, registered := v.Nodes[id]; !registered {
			n++
		}
	}
	return n
}

// EnforcesSecurity reports whether every node needs a certificate. That begins when most nodes
// refuse plaintext or all enforce ACLs, so one wrong restart does not stop a cluster that is being
// secured. It ends when most nodes serve every client, and no registered one does otherwise.
func (v *View) EnforcesSecurity() bool {
	secured, strict, open := v.securityModes()
	if v.enforced != nil && *v.enforced {
		return open < secured || 2*open <= v.size()
	}
	if open == secured {
		return false
	}
	size := v.size()
	return 2*strict > size || secured-open == size
}

// AdmitsNewUnsecured reports whether a node with an empty data directory may start without a
// certificate. It may have had one, so a cluster that was ever secured must be seen to be open.
func (v *View) AdmitsNewUnsecured() bool {
	if secured, _, open := v.securityModes(); secured > 0 {
		return open == secured && !v.EnforcesSecurity()
	}
	_, invalid := v.Broken["security"]
	return v.enforced == nil && v.Security == nil && !invalid
}

// RecordEnforcement makes the key Enforced agree with EnforcesSecurity. Only secured nodes call it.
// It sends no request if they agree, or while the view does not follow etcd.
func (s *Store) RecordEnforcement(ctx context.Context) error {
	v, key := s.View(), s.keys.Enforced()
	if v.enforced != nil && *v.enforced == v.EnforcesSecurity() || !s.Connected() || v.Frozen != "" {
		return nil
	}
	errs, _ := s.editAccess(ctx, []edit{{key: key, next: func(kv *mvccpb.KeyValue) ([]clientv3.Op, error) {
		return replace(key, kv, s.View().EnforcesSecurity(), true)
	}}})
	return errs[0]
}
