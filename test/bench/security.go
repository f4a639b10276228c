package main

import (
	"context"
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
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The principals of a secured system. The load comes from one that is no superuser.
const (
	adminPrincipal = "User:CN=admin"
	nodePrincipal  = "User:CN=node"
	loadPrincipal  = "User:CN=bench"
)

// certificates are those of a secured system. Raftsman and Kafka take the same files.
type certificates struct {
	caFile      string
	nodeFiles   []string // each with its key
	admin, load *tls.Config
}

// newCertificates makes a CA, and certificates for three nodes and two clients.
func newCertificates(dir string) (*certificates, error) {
	ca, err := issue(&x509.Certificate{Subject: pkix.Name{CommonName: "bench CA"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}, nil)
	if err != nil {
		return nil, err
	}
	c := &certificates{caFile: filepath.Join(dir, "ca.pem")}
	if err := os.WriteFile(c.caFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Leaf.Raw}), 0o600); err != nil {
		return nil, err
	}
	for id := 1; id <= 3; id++ {
		node, err := issue(&x509.Certificate{
			Subject: pkix.Name{CommonName: "node"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
			URIs:        []*url.URL{{Scheme: "raftsman", Host: "default", Path: fmt.Sprint("/node/", id)}},
			ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		}, ca)
		if err != nil {
			return nil, err
		}
		c.nodeFiles = append(c.nodeFiles, filepath.Join(dir, fmt.Sprintf("node-%d.pem", id)))
		if err := writeWithKey(c.nodeFiles[id-1], node); err != nil {
			return nil, err
		}
	}
	if c.admin, err = clientTLS("admin", ca); err != nil {
		return nil, err
	}
	c.load, err = clientTLS("bench", ca)
	return c, err
}

func clientTLS(name string, ca *tls.Certificate) (*tls.Config, error) {
	cert, err := issue(&x509.Certificate{Subject: pkix.Name{CommonName: name}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}, ca)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AddCert(ca.Leaf)
	return &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{*cert}}, nil
}

// issue has ca sign a new key. Without a CA the key signs itself.
func issue(template *x509.Certificate, ca *tls.Certificate) (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), time.Now().AddDate(1, 0, 0)
	if ca == nil {
		ca = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.Leaf, key.Public(), ca.PrivateKey)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, err
}

func writeWithKey(path string, cert *tls.Certificate) error {
	key, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	if err != nil {
		return err
	}
	return os.WriteFile(path, slices.Concat(
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Leaf.Raw})), 0o600)
}

// aclsPerRequest keeps a request within every system's limits.
const aclsPerRequest = 1000

// grant creates n ACLs, and returns once they are enforced on every node. The last allows the load.
func (c *certificates) grant(ctx context.Context, ps *processes, addrs []string, n int) error {
	admin, err := kgo.NewClient(kgo.SeedBrokers(addrs...), kgo.DialTLSConfig(c.admin))
	if err != nil {
		return err
	}
	defer admin.Close()
	for acls := range slices.Chunk(someACLs(n), aclsPerRequest) {
		if err := ps.until(ctx, "the ACLs' creation", 2*time.Minute, func(ctx context.Context) error { return createACLs(ctx, admin, acls) }); err != nil {
			return err
		}
	}
	load, err := kgo.NewClient(kgo.SeedBrokers(addrs...), kgo.DialTLSConfig(c.load))
	if err != nil {
		return err
	}
	defer load.Close()
	return ps.until(ctx, "the ACLs' enforcement", time.Minute, func(ctx context.Context) error {
		for _, node := range load.SeedBrokers() {
			if err := errors.Join(wantTopicError(ctx, node, topic, kerr.UnknownTopicOrPartition), wantTopicError(ctx, node, "other", kerr.TopicAuthorizationFailed)); err != nil {
				return err
			}
		}
		return nil
	})
}

// someACLs mixes literal and prefixed patterns, allows and denies, for the load's principal and
// for others. The names begin like the load's topic, and some ACLs are on that topic itself.
func someACLs(n int) []kmsg.CreateACLsRequestCreation {
	acls := make([]kmsg.CreateACLsRequestCreation, n)
	for i := range acls {
		a := kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: fmt.Sprint(topic, "-", i), ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: loadPrincipal, Host: "*", Operation: kadm.OpAll, PermissionType: kmsg.ACLPermissionTypeAllow,
		}
		switch {
		case i == n-1:
			a.ResourceName = topic
		case i%10 == 0:
			a.ResourceName, a.Principal = topic, fmt.Sprint("User:other-", i)
		case i%2 == 0:
			a.Principal = fmt.Sprint("User:other-", i)
		case i%4 == 1:
			a.ResourcePatternType = kmsg.ACLResourcePatternTypePrefixed
		default:
			a.PermissionType = kmsg.ACLPermissionTypeDeny
		}
		acls[i] = a
	}
	return acls
}

func createACLs(ctx context.Context, admin *kgo.Client, acls []kmsg.CreateACLsRequestCreation) error {
	req := kmsg.NewPtrCreateACLsRequest()
	req.Creations = acls
	resp, err := req.RequestWith(ctx, admin)
	if err != nil {
		return err
	}
	for _, r := range resp.Results {
		if err := kerr.ErrorForCode(r.ErrorCode); err != nil {
			return err
		}
	}
	return nil
}

func wantTopicError(ctx context.Context, node *kgo.Broker, name string, want *kerr.Error) error {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	resp, err := req.RequestWith(ctx, node)
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 || resp.Topics[0].ErrorCode != want.Code {
		return fmt.Errorf("topic %s: want %s, got %+v", name, want.Message, resp.Topics)
	}
	return nil
}
