package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/raftsman/raftsman/internal/security/auth"
)

const (
	caLifetime = 10 * 365 * 24 * time.Hour
	// backdate lets machines with a slow clock accept a new certificate.
	backdate = time.Hour
)

var (
	// alwaysValid is the start of a certificate that must work whatever the clock showed at its issue.
	alwaysValid = time.Unix(1, 0)
	// earliestCA is before this program was written. A clock that shows less does not shorten a CA's life.
	earliestCA = time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)
)

// Authority is a cluster's built-in CA, with its secrets. It is immutable.
//
// A rotation has two steps, and each raises Generation. Rotate makes a new CA and has the old one
// sign it, so that whoever trusts only the old CA accepts new certificates. Retire ends the trust
// in the old one.
type Authority struct {
	Cluster    string `json:"cluster"`
	Generation int64  `json:"generation"`
	Cert       string `json:"certificate"`
	Key        string `json:"key"`
	TokenKey   []byte `json:"token_key"`
	Previous   string `json:"previous,omitempty"`     // the old CA, during a rotation
	Cross      string `json:"cross_signed,omitempty"` // Cert, signed by Previous
}

// NewAuthority makes a CA.
func NewAuthority(cluster string, now time.Time) (*Authority, error) {
	key, text, err := newKey()
	if err != nil {
		return nil, err
	}
	template := caTemplate(pkix.Name{Organization: []string{caOrganization}, CommonName: fmt.Sprintf("%.40s CA %.8s", cluster, rand.Text())}, now)
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	a := &Authority{Cluster: cluster, Generation: 1, Cert: encodePEM("CERTIFICATE", der), Key: text, TokenKey: make([]byte, 32)}
	rand.Read(a.TokenKey)
	return a, nil
}

const caOrganization = "raftsman"

// NamesBuiltInIssuer reports whether a certificate's issuer has the name of a built-in CA. It verifies nothing.
func NamesBuiltInIssuer(cert *x509.Certificate) bool {
	return slices.Equal(cert.Issuer.Organization, []string{caOrganization})
}

func caTemplate(subject pkix.Name, now time.Time) *x509.Certificate {
	if now.Before(earliestCA) {
		now = earliestCA
	}
	return &x509.Certificate{
		Subject: subject, NotBefore: alwaysValid, NotAfter: now.Add(caLifetime),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
}

func newKey() (crypto.Signer, string, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, "", err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return key, encodePEM("PRIVATE KEY", der), err
}

// Validate refuses an authority that could not sign.
func (a *Authority) Validate() error {
	_, err := a.pair()
	if err == nil && len(a.TokenKey) == 0 {
		err = errors.New("it has no key for join tokens")
	}
	return err
}

func (a *Authority) pair() (tls.Certificate, error) {
	return tls.X509KeyPair([]byte(a.Cert), []byte(a.Key))
}

// Bundle returns the CAs to trust, in PEM.
func (a *Authority) Bundle() string { return a.Cert + a.Previous }

// Fingerprint is that of the CA which signs. It is empty if the authority is not valid.
func (a *Authority) Fingerprint() string {
	certs, err := ParseCertificates([]byte(a.Cert))
	if err != nil {
		return ""
	}
	return Fingerprint(certs[0])
}

// Rotate returns the authority of a new CA, under a later generation.
func (a *Authority) Rotate(generation int64, now time.Time) (*Authority, error) {
	next, err := NewAuthority(a.Cluster, now)
	if err != nil {
		return nil, err
	}
	fresh, err := next.pair()
	if err != nil {
		return nil, err
	}
	template := caTemplate(fresh.Leaf.Subject, now)
	template.SubjectKeyId = fresh.Leaf.SubjectKeyId
	next.Generation, next.Previous = generation, a.Cert
	next.Cross, err = a.sign(template, fresh.Leaf.PublicKey)
	return next, err
}

// Retire returns the authority without the previous CA, under a later generation.
func (a *Authority) Retire(generation int64) *Authority {
	next := *a
	next.Generation, next.Previous, next.Cross = generation, "", ""
	return &next
}

func (a *Authority) sign(template *x509.Certificate, public any) (string, error) {
	ca, err := a.pair()
	if err != nil {
		return "", err
	}
	if template.NotAfter.After(ca.Leaf.NotAfter) {
		template.NotAfter = ca.Leaf.NotAfter
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.Leaf, public, ca.PrivateKey)
	return encodePEM("CERTIFICATE", der), err
}

// Subject is what a certificate is to say.
type Subject struct {
	Identity          // a client has only a name, which becomes the common name
	Hosts    []string // names and addresses at which a node or a gateway is reached
	Etcd     bool     // a client is admitted to the embedded etcd, as every node is
	Lifetime time.Duration
	// NoStart makes the certificate valid at any time before its expiry.
	NoStart bool
}

// NewRequest makes a key, and a request to sign it. Both are PEM.
func NewRequest() (key, request string, err error) {
	signer, key, err := newKey()
	if err != nil {
		return "", "", err
	}
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, signer)
	return key, encodePEM("CERTIFICATE REQUEST", der), err
}

// Issue returns a certificate chain in PEM. Of the request it takes only the key.
func (a *Authority) Issue(request string, s Subject, now time.Time) (string, error) {
	block, _ := pem.Decode([]byte(request))
	if block == nil {
		return "", errors.New("the certificate signing request is not in PEM format")
	}
	csr, err := x509.ParseCertificateRequest(block.Bytes)
	if err == nil {
		err = csr.CheckSignature()
	}
	if err != nil {
		return "", fmt.Errorf("invalid certificate signing request: %w", err)
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: s.Name}, NotBefore: now.Add(-backdate), NotAfter: now.Add(s.Lifetime),
		BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if s.NoStart {
		template.NotBefore = alwaysValid
	}
	if s.Role != auth.Client {
		a.addServer(template, s)
	}
	if s.Etcd || s.Role == auth.Node {
		template.DNSNames = append(template.DNSNames, EtcdName(a.Cluster))
	}
	leaf, err := a.sign(template, csr.PublicKey)
	return leaf + a.Cross, err
}

func (a *Authority) addServer(template *x509.Certificate, s Subject) {
	template.Subject = pkix.Name{CommonName: fmt.Sprintf("%s %s", s.Role, s.Name), SerialNumber: strconv.FormatInt(a.Generation, 10)}
	template.URIs = []*url.URL{s.URI(a.Cluster)}
	template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	for _, host := range s.Hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
}

// GenerationOf is that of the Authority which issued a node's certificate.
func GenerationOf(cert *x509.Certificate) int64 {
	generation, _ := strconv.ParseInt(cert.Subject.SerialNumber, 10, 64) // 0 for another CA's
	return generation
}
