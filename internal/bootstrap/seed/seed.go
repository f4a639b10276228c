// Package seed lets a node find its cluster through a fixed list of nodes, the seeds, and lets nodes
// and gateways get their certificates with a shared secret. ADR 46 has the reasoning.
//
//   - Each seed reports which process it sees as the first, so lists in different orders cannot yield two clusters. A
//     node that has found a cluster waits until etcd holds that cluster's id.
//   - A secret is proved with HMAC-SHA256 over keying material from the TLS 1.3 session, under a label for each
//     direction. A false server can test guesses against the client's proof, so secrets must be random. A
//     password-authenticated key exchange would lift that, with more cryptographic code.
//   - Gateways face other networks, so they have their own secret.
package seed

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/raftsman/raftsman/internal/etcd/etcdmember"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

// Routes of the HTTP port.
const (
	PathStatus  = "/seed"
	PathToken   = "/seed/join-token"
	PathGateway = "/seed/gateway-certificate"
)

// Status is the body of GET /seed.
type Status struct {
	Cluster string `json:"cluster"`

	// Of a node that serves.
	ClusterID  string                  `json:"cluster_id,omitempty"`
	CA         string                  `json:"ca,omitempty"`
	Generation int64                   `json:"ca_generation,omitempty"`
	Etcd       *etcdmember.Whereabouts `json:"etcd,omitempty"` // of its embedded member

	// Of a node that waits for a cluster.
	Empty   bool   `json:"empty,omitempty"`   // its data directory has never belonged to one
	Restore bool   `json:"restore,omitempty"` // backup restore-security has prepared that directory
	Process string `json:"process,omitempty"` // a random id
	First   string `json:"first,omitempty"`   // the Process that answers as its first seed
	Name    string `json:"name,omitempty"`    // the host name that it advertises to peers
}

// Parse reads a list of HTTP addresses, separated by commas or white space.
func Parse(list string) (seeds []string, err error) {
	for addr := range strings.FieldsSeq(strings.ToLower(strings.ReplaceAll(list, ",", " "))) {
		addr = strings.TrimSuffix(strings.TrimPrefix(strings.TrimPrefix(addr, "https://"), "http://"), "/")
		host, port, _ := net.SplitHostPort(addr) // both are empty after an error
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || host == "" || strings.ContainsAny(host, "/@?#") || net.ParseIP(host).IsUnspecified() {
			return nil, fmt.Errorf("%q is not HOST:PORT; use the nodes' HTTP addresses, such as vm1:8080", addr)
		}
		if slices.Contains(seeds, addr) {
			return nil, fmt.Errorf("%s is listed twice; name each node once", addr)
		}
		seeds = append(seeds, addr)
	}
	if len(seeds) == 0 {
		return nil, errors.New("name the HTTP addresses of the first three nodes")
	}
	return seeds, nil
}

// Admit decides whether a secured node tells its Status: to a node, or to a holder of one of the secrets.
func Admit(w http.ResponseWriter, r *http.Request, secrets ...Secret) error {
	if tlsnet.PeerOfRequest(r.Context()).Identity.Role == auth.Node {
		return nil
	}
	for _, s := range secrets {
		if s.Verify(w, r) == nil {
			return nil
		}
	}
	return ErrNoProof
}
