package access

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"

	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

func TestLocalSuperUserNeedsTheClustersOwnLogin(t *testing.T) {
	certificate := func(builtIn, clusterCA bool) auth.Caller {
		from := certified
		from.CommonName = "admin"
		from.ClusterCA = clusterCA
		c, err := newRig(t, Options{CommonName: true, BuiltInCA: builtIn}).Implicit(t.Context(), from)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	r := newRig(t, Options{})
	f := func(c auth.Caller, local bool) {
		t.Helper()
		passedOn, err := r.asserted(jsonOf(t, c.Swapped()))
		if err != nil {
			t.Fatal(err)
		}
		for how, c := range map[string]*auth.Caller{"direct": &c, "passed on": &passedOn, "stored": auth.CallerOfAuthor(c.Author())} {
			for entry, want := range map[string]bool{"Local:admin": local, "User:admin": true, "Local:alice": false} {
				r.opts.SuperUsers = []string{entry}
				if r.Super(c) != want {
					t.Errorf("%s, with %s: superuser is not %v", how, entry, want)
				}
			}
		}
	}
	f(*r.user("admin"), true)
	f(auth.Caller{Principal: "User:admin", Mechanism: auth.ScramSHA512}, true)
	f(auth.Caller{Principal: "User:admin", Mechanism: auth.OAuthBearer}, false)
	f(certificate(true, true), true)
	f(certificate(true, false), false) // --tls-client-ca, or a gateway that does not tell
	f(certificate(false, true), false) // --tls-ca
}

func TestCompanyCABesideTheBuiltInOneIsNotTheClusters(t *testing.T) {
	for organization, want := range map[string]bool{"raftsman": true, "Example Ltd": false} {
		cert := &x509.Certificate{Issuer: pkix.Name{Organization: []string{organization}}}
		from := NewOrigin(EntryKafkaGateway, "192.0.2.1:1", tlsnet.Peer{Certificate: cert, ClusterCA: true}, false)
		if from.ClusterCA != want {
			t.Errorf("issued by %s: ClusterCA is not %v", organization, want)
		}
	}
}
