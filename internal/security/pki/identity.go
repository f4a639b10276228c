// Package pki makes and reads a cluster's certificates: the built-in certificate authority, the
// identities of nodes and gateways, and join tokens.
//
// A certificate belongs to a node or a gateway if a CA of the cluster has signed it, and it has
// the URI raftsman://CLUSTER/node/ID or raftsman://CLUSTER/gateway/NAME. Any other is a client's.
//
// In a bundle of CAs, a certificate that cannot be parsed is skipped with a warning. A node warns before
// the expiry of its own chain, the CAs that it was given, --tls-public-cert and --etcd-cert.
package pki

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/raftsman/raftsman/internal/security/auth"
)

const scheme = "raftsman"

// Identity is what a certificate's URI says. The zero value is a client.
type Identity struct {
	Role auth.Role
	Name string
}

// NodeIdentity is that of a node. Id 0 is a new node that has no id yet: it can reach etcd, and
// is nobody's peer.
func NodeIdentity(id int32) Identity { return Identity{auth.Node, strconv.Itoa(int(id))} }

// Node returns the id of a node.
func (id Identity) Node() (int32, bool) {
	n, err := strconv.ParseInt(id.Name, 10, 32)
	return int32(n), err == nil && n >= 0 && id == NodeIdentity(int32(n))
}

// URI is the subject alternative name of the identity in a cluster.
func (id Identity) URI(cluster string) *url.URL {
	return &url.URL{Scheme: scheme, Host: cluster, Path: fmt.Sprintf("/%s/%s", id.Role, id.Name)}
}

// Principal names the identity in the audit log and the deny file.
func (id Identity) Principal() string {
	if id.Role == auth.Node {
		return "Node:" + id.Name
	}
	return "Gateway:" + id.Name
}

// IdentityOf reads what a certificate claims to be in a cluster. It does not verify it.
func IdentityOf(cert *x509.Certificate, cluster string) Identity {
	for _, u := range cert.URIs {
		role, name, _ := strings.Cut(strings.TrimPrefix(u.Path, "/"), "/")
		id := Identity{auth.Role(role), name}
		if _, isNode := id.Node(); u.Scheme == scheme && u.Host == cluster && (isNode || id.Role == auth.Gateway && name != "") {
			return id
		}
	}
	return Identity{}
}

// EtcdName is the DNS name that admits a certificate to a cluster's embedded etcd, which can
// check names but not URIs. It need not resolve.
func EtcdName(cluster string) string {
	return "etcd." + strings.ToLower(cluster) + ".raftsman.internal"
}

var hostName = regexp.MustCompile(`^[\w.*-]+$`)

// CheckHost refuses what a certificate cannot be issued for.
func CheckHost(host string) error {
	if _, err := netip.ParseAddr(host); err != nil && !hostName.MatchString(host) {
		return errors.New("use host names and IP addresses, without scheme or port")
	}
	return nil
}
