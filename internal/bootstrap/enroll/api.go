package enroll

import (
	"fmt"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/security/pki"
)

// Routes of the HTTP port.
const (
	PathStatus       = "/security"
	PathCA           = "/security/ca"
	PathEnroll       = "/security/enroll"
	PathTokens       = "/security/join-tokens"
	PathCertificates = "/security/certificates"
	PathRotate       = "/security/rotate-ca"
	PathRetire       = "/security/retire-ca"
	PathExport       = "/security/export"
)

// Enrollment asks for a node's certificate: with a token, or over the node's current certificate.
type Enrollment struct {
	Token   string   `json:"token,omitempty"`
	Node    int32    `json:"node"`
	Hosts   []string `json:"hosts"`
	Request string   `json:"request"` // a certificate signing request in PEM
}

// Issued is a certificate.
type Issued struct {
	Chain string `json:"chain"`
	CA    string `json:"ca"`
	// Authority goes only to a node that is to hold the CA's key.
	Authority *pki.Authority `json:"authority,omitempty"`
}

// TokenRequest asks for a join token.
type TokenRequest struct {
	TTLSeconds int64 `json:"ttl_seconds"`
}

// JoinToken is the answer to a TokenRequest.
type JoinToken struct {
	Token   string    `json:"token"`
	Expires time.Time `json:"expires"`
}

// Kinds of certificates that operators can ask for.
const (
	KindClient  = "client"
	KindGateway = "gateway"
	KindEtcd    = "etcd"
)

// CertificateRequest asks for the certificate of a client, a gateway or etcdctl.
type CertificateRequest struct {
	Kind       string   `json:"kind"`
	Name       string   `json:"name"`
	Hosts      []string `json:"hosts,omitempty"` // of a gateway
	TTLSeconds int64    `json:"ttl_seconds"`
	Request    string   `json:"request"`
}

// Step asks for a step of a CA rotation.
type Step struct {
	// Force goes on although nodes are down or behind.
	Force bool `json:"force,omitempty"`
}

// Status is how a cluster is secured.
type Status struct {
	Generation  int64        `json:"ca_generation"` // 0: the operator's own certificates
	Fingerprint string       `json:"ca_fingerprint,omitempty"`
	Rotating    bool         `json:"ca_rotating"`
	Nodes       []NodeStatus `json:"nodes"`
}

// NodeStatus is how one node is secured.
type NodeStatus struct {
	Node       int32     `json:"node"`
	Registered bool      `json:"registered"` // else nothing more is known
	Secured    bool      `json:"secured"`
	Plaintext  bool      `json:"allows_plaintext"`
	ReportOnly bool      `json:"acl_report_only"`
	Expires    time.Time `json:"certificate_expires,omitzero"`
	Generation int64     `json:"ca_generation"`
	HoldsCA    bool      `json:"holds_ca"`

	OpenListeners []cluster.OpenListener `json:"open_listeners,omitempty"`
}

// Behind lists the nodes that have not taken up the current generation of the CA.
func (s Status) Behind() (nodes []int32) {
	for _, n := range s.Nodes {
		if n.Generation < s.Generation {
			nodes = append(nodes, n.Node)
		}
	}
	return nodes
}

// Error is a refusal, with its HTTP status.
type Error struct {
	Status int    `json:"-"`
	Text   string `json:"error"`
}

func (e *Error) Error() string { return e.Text }

func refuse(status int, format string, args ...any) error {
	return &Error{status, fmt.Sprintf(format, args...)}
}
