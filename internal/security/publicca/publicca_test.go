package publicca

import (
	"crypto/x509"
	"testing"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

func TestPublicRootsOnlyWithoutOthers(t *testing.T) {
	var amazon *x509.Certificate
	own := x509.NewCertPool()
	for root := range bundle.Roots() {
		if cert, err := x509.ParseCertificate(root.Certificate); err != nil {
			t.Fatal(err)
		} else if cert.Subject.CommonName == "Amazon Root CA 1" {
			amazon = cert
		} else {
			own.AddCert(cert)
		}
	}
	for pool, trusted := range map[*x509.CertPool]bool{nil: true, x509.NewCertPool(): true, own: false} {
		if _, err := amazon.Verify(x509.VerifyOptions{Roots: Fallback(pool), CurrentTime: amazon.NotBefore}); (err == nil) != trusted {
			t.Errorf("got %v, want trust: %v", err, trusted)
		}
	}
}
