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

// Enforced is the key that exists while the cluster enforces security. Its value is not read.
func (k Keys) Enforced() string { return k.base + "security-enforced" }

// ErrUnsecured refuses a node without a certificate.
var ErrUnsecured = errors.New("the cluster is secured, and this node has no certificate: start it with --join and --join-token-file " +
	"(raftsman security join-token), or with --tls-cert, --tls-key and --tls-ca if the cluster uses your own CA")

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

// EnforcesSecurity reports whether every node needs a certificate. That begins when most
// registered nodes refuse plaintext, so one wrong restart does not stop a cluster that is being
// secured. It ends when all registered nodes with a certificate serve every client.
func (v *View) EnforcesSecurity() bool {
	secured, strict, open := v.securityModes()
	if secured > 0 && open == secured {
		return false
	}
	return v.enforced || 2*strict > len(v.Nodes)
}

// AdmitsNewUnsecured reports whether a node with an empty data directory may start without a
// certificate. It may have had one, so a cluster that was ever secured must be seen to be open.
func (v *View) AdmitsNewUnsecured() bool {
	if secured, _, open := v.securityModes(); secured > 0 {
		return open == secured
	}
	_, invalid := v.Broken["security"]
	return !v.enforced && v.Security == nil && !invalid
}

// RecordEnforcement makes the key Enforced agree with EnforcesSecurity. It sends no request if
// they agree, or while the view does not follow etcd.
func (s *Store) RecordEnforcement(ctx context.Context) error {
	v, key := s.View(), s.keys.Enforced()
	if v.enforced == v.EnforcesSecurity() || !s.Connected() || v.Frozen != "" {
		return nil
	}
	errs, _ := s.editAccess(ctx, []edit{{key: key, next: func(kv *mvccpb.KeyValue) ([]clientv3.Op, error) {
		return replace(key, kv, struct{}{}, s.View().EnforcesSecurity())
	}}})
	return errs[0]
}
