// Package publicca has the public CAs for systems that have none.
package publicca

import (
	"crypto/x509"
	"sync"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// System returns the system's CAs, or Mozilla's if it has none. Callers share the pool, and must not change it.
func System() *x509.CertPool { return system() }

var system = sync.OnceValue(func() *x509.CertPool {
	pool, _ := x509.SystemCertPool() // nil if it cannot be read
	return Fallback(pool)
})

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
