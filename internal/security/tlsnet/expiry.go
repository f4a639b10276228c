package tlsnet

import (
	"bytes"
	"crypto/x509"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/security/pki"
)

// renewalNotice is enough time to renew a certificate by hand.
const renewalNotice = 14 * 24 * time.Hour

// Expiry is the certificate in a file that needs renewal first.
type Expiry struct {
	File        string
	Certificate *x509.Certificate
}

func (e Expiry) lifetime() time.Duration { return e.Certificate.NotAfter.Sub(e.Certificate.NotBefore) }

// Due is when the certificate should have been renewed. For a short-lived one that is with a sixth
// of its lifetime left: automatic issuers usually renew with a third or more left.
func (e Expiry) Due() time.Time {
	return e.Certificate.NotAfter.Add(-min(renewalNotice, e.lifetime()/6))
}

// expiries computes Material.Expiries, and logs the certificates that are skipped.
func (k *Keyring) expiries(m *Material) []Expiry {
	var all []Expiry
	add := func(f pki.File, certs []*x509.Certificate) {
		for _, cert := range certs {
			all = append(all, Expiry{f.Name, cert})
		}
	}
	usable := func(f pki.File) []*x509.Certificate {
		certs, skipped, _ := f.CAs() // a file that is not configured has none
		if skipped != nil {
			k.opts.Logger.Warn("skipping unusable certificates", "do", "remove them, or have them issued again", "file", f.Name, "err", skipped)
		}
		return certs
	}
	add(m.from.own.cert, m.path[:len(m.path)-1])
	for _, f := range []pki.File{m.from.public.cert, m.from.etcdCert} {
		add(f, usable(f))
	}
	for _, f := range []pki.File{m.from.ca, m.from.clientCA, m.from.etcdCA, m.from.oauthCA} {
		add(f, relevantCAs(usable(f), k.started))
	}
	slices.SortStableFunc(all, func(a, b Expiry) int { return a.Due().Compare(b.Due()) })
	var first []Expiry
	for _, e := range all {
		if !slices.ContainsFunc(first, func(earlier Expiry) bool { return earlier.File == e.File }) {
			first = append(first, e)
		}
	}
	return first
}

// relevantCAs leaves out the CAs that the bundle also has in a renewed form, and those that had
// expired before the process started, unless that leaves none.
func relevantCAs(bundle []*x509.Certificate, started time.Time) []*x509.Certificate {
	relevant := slices.DeleteFunc(slices.Clone(bundle), func(ca *x509.Certificate) bool {
		return ca.NotAfter.Before(started) || slices.ContainsFunc(bundle, func(other *x509.Certificate) bool {
			return other.NotAfter.After(ca.NotAfter) && bytes.Equal(other.RawSubject, ca.RawSubject) &&
				bytes.Equal(other.RawSubjectPublicKeyInfo, ca.RawSubjectPublicKeyInfo)
		})
	})
	if len(relevant) == 0 {
		return bundle
	}
	return relevant
}

func firstExpiry(certs []*x509.Certificate) time.Time {
	return slices.MinFunc(certs, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }).NotAfter
}
