package pki_test

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
)

var now = time.Now()

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func issue(t *testing.T, a *pki.Authority, s pki.Subject) []*x509.Certificate {
	t.Helper()
	_, request, err := pki.NewRequest()
	if err != nil {
		t.Fatal(err)
	}
	return must(pki.ParseCertificates([]byte(must(a.Issue(request, s, now)))))
}

func verify(chain []*x509.Certificate, bundle, host string, usage x509.ExtKeyUsage) error {
	_, err := chain[0].Verify(x509.VerifyOptions{
		Roots: pki.Pool(must(pki.ParseCertificates([]byte(bundle)))...), Intermediates: pki.Pool(chain[1:]...),
		DNSName: host, KeyUsages: []x509.ExtKeyUsage{usage}, CurrentTime: now,
	})
	return err
}

var node = pki.Subject{Identity: pki.NodeIdentity(2), Hosts: []string{"n2.example", "10.0.0.2"}, Lifetime: time.Hour}

func TestWhatCertificatesAreGoodFor(t *testing.T) {
	const cluster = "My_Cluster-1.eu"
	a := must(pki.NewAuthority(cluster, now))
	f := func(s pki.Subject, server, etcd bool) {
		t.Helper()
		chain, want := issue(t, a, s), s.Identity
		if s.Role == auth.Client {
			want = pki.Identity{}
		}
		if got := pki.IdentityOf(chain[0], cluster); got != want || chain[0].IsCA {
			t.Errorf("it is %+v", got)
		}
		if err := verify(chain, a.Bundle(), "", x509.ExtKeyUsageClientAuth); err != nil {
			t.Error(err)
		}
		for _, host := range s.Hosts {
			if err := verify(chain, a.Bundle(), host, x509.ExtKeyUsageServerAuth); (err == nil) != server {
				t.Errorf("as the server %s: %v", host, err)
			}
		}
		if err := chain[0].VerifyHostname(pki.EtcdName(cluster)); (err == nil) != etcd {
			t.Errorf("for etcd: %v", err)
		}
	}
	f(node, true, true)
	f(pki.Subject{Identity: pki.Identity{Role: auth.Gateway, Name: "edge"}, Hosts: node.Hosts, Lifetime: time.Hour}, true, false)
	f(pki.Subject{Identity: pki.Identity{Name: "node 2"}, Hosts: node.Hosts, Lifetime: time.Hour}, false, false)
	f(pki.Subject{Identity: pki.Identity{Name: "admin"}, Etcd: true, Lifetime: time.Hour}, false, true)
}

func TestNoCertificateOutlivesItsCA(t *testing.T) {
	a := must(pki.NewAuthority("c", now))
	ca := must(pki.ParseCertificates([]byte(a.Cert)))[0]
	if got := issue(t, a, pki.Subject{Identity: node.Identity, Lifetime: 1e6 * time.Hour})[0].NotAfter; !got.Equal(ca.NotAfter) {
		t.Errorf("it expires at %v, and the CA at %v", got, ca.NotAfter)
	}
	if _, err := a.Issue(a.Cert, node, now); err == nil {
		t.Error("a certificate is taken for a request")
	}
}

func TestRotation(t *testing.T) {
	old := must(pki.NewAuthority("c", now))
	rotating := must(old.Rotate(2, now))
	retired := rotating.Retire(3)
	f := func(issuer, trusted *pki.Authority, valid bool) {
		t.Helper()
		chain := issue(t, issuer, node)
		if err := verify(chain, trusted.Bundle(), "", x509.ExtKeyUsageServerAuth); (err == nil) != valid {
			t.Errorf("got %v", err)
		}
		if got := pki.GenerationOf(chain[0]); got != issuer.Generation || issuer.Validate() != nil {
			t.Errorf("generation %d, %v", got, issuer.Validate())
		}
	}
	f(old, rotating, true)
	f(old, retired, false)
	f(rotating, old, true) // by the cross-signed certificate
	f(rotating, rotating, true)
	f(rotating, retired, true)
	f(retired, old, false)
	f(retired, rotating, true)
}

func TestIdentityOf(t *testing.T) {
	f := func(uri string, want pki.Identity) {
		t.Helper()
		if got := pki.IdentityOf(&x509.Certificate{URIs: []*url.URL{must(url.Parse(uri))}}, "c"); got != want {
			t.Errorf("%s is %+v", uri, got)
		}
	}
	f("raftsman://c/node/7", pki.NodeIdentity(7))
	f("raftsman://c/gateway/edge", pki.Identity{Role: auth.Gateway, Name: "edge"})
	for _, uri := range []string{
		"raftsman://other/node/7", "spiffe://c/node/7", "raftsman://c/node/07", "raftsman://c/node/-1", "raftsman://c/node/4294967303",
		"raftsman://c/node/7/x", "raftsman://c/gateway/", "raftsman://c/admin/7",
	} {
		f(uri, pki.Identity{})
	}
}

func TestLegacyNameKeepsTheOrder(t *testing.T) {
	subject := pkix.RDNSequence{{{Type: asn1.ObjectIdentifier{2, 5, 4, 3}, Value: "a,O=b"}}, {{Type: asn1.ObjectIdentifier{2, 5, 4, 10}, Value: "shop"}}}
	if got := pki.LegacyName(&x509.Certificate{RawSubject: must(asn1.Marshal(subject))}); got != `O=shop,CN=a\,O=b` {
		t.Errorf("got %s", got)
	}
}

func TestFiles(t *testing.T) {
	a, name := must(pki.NewAuthority("c", now)), filepath.Join(t.TempDir(), "new", "ca.pem")
	for _, text := range []string{"old", "\xef\xbb\xbf" + strings.ReplaceAll(a.Cert+a.Key, "\n", "\r\n")} {
		if err := pki.WriteFile(name, []byte(text)); err != nil {
			t.Fatal(err)
		}
		if _, err := pki.ReadPool(name); (err == nil) != (text != "old") {
			t.Errorf("got %v", err)
		}
	}
	if files := must(os.ReadDir(filepath.Dir(name))); len(files) != 1 || must(files[0].Info()).Mode() != 0o600 {
		t.Errorf("got %v, mode %v", files, must(files[0].Info()).Mode())
	}
}
