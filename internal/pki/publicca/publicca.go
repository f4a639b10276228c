// Package publicca has the public CAs for systems that have none.
package publicca

import (
	"crypto/x509"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// Fallback returns Mozilla's CAs if a pool is nil or empty, as the system's is in the container image.
func Fallback(pool *x509.CertPool) *x509.CertPool {
	public := x509.NewCertPool()
	if pool != nil && !pool.Equal(public) {
		return pool
	}
	for root := range bundle.Roots() {
		if cert, err := x509.ParseCertificate(root.Certificate); err == nil {
			public.AddCertWithConstraint(cert, root.Constraint)
		}
	}
	return public
}
