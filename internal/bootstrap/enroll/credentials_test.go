package enroll

import (
	"log/slog"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/security/pki"
)

func TestCertificatesOfWrongClocks(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	// install gives a node a certificate. The clocks were off by some days for the CA, and for the certificate.
	install := func(caDays, days int, noStart bool) (*Credentials, *pki.Authority, Issued) {
		ca, err := pki.NewAuthority("c", time.Now().AddDate(0, 0, caDays))
		must(err)
		key, request, err := pki.NewRequest()
		must(err)
		subject, issued := nodeSubject(1, nil), Issued{CA: ca.Bundle()}
		subject.NoStart = subject.NoStart && noStart
		issued.Chain, err = ca.Issue(request, subject, time.Now().AddDate(0, 0, days))
		must(err)
		c := &Credentials{Options: Options{Dir: DirOf(t.TempDir()), Cluster: "c", Logger: slog.New(slog.DiscardHandler)}}
		must(c.Dir.Install(key, issued))
		return c, ca, issued
	}
	f := func(caDays, days int, valid, outdated bool) {
		t.Helper()
		c, _, issued := install(caDays, days, true)
		if err := c.load(); (err == nil) != valid || (issued.CheckDates() == nil) != valid || valid && c.outdated(1) != outdated {
			t.Errorf("want valid %t and outdated %t; loading gives %v", valid, outdated, err)
		}
	}
	f(0, 0, true, false)
	f(0, 200, true, false)
	f(0, 5000, true, false)
	f(200, 200, true, false)
	f(-20_000, 0, true, false)
	f(0, -180, true, false)
	f(0, -185, true, true)
	f(0, -400, false, false)

	// One that starts in the future is replaced, but not shortened.
	c, ca, issued := install(0, 200, false)
	must(c.Dir.IssueLocally(ca, 1, nil))
	must(c.load())
	leaf := c.Keyring.Material().Leaf
	if issued.CheckDates() == nil || leaf.NotAfter.Before(time.Now().AddDate(1, 0, 198)) {
		t.Errorf("the old one is refused with %v, and the new one expires at %v", issued.CheckDates(), leaf.NotAfter)
	}
	if leaf.NotBefore = time.Now().Add(time.Hour); !c.outdated(1) {
		t.Error("a certificate that is not valid yet is kept")
	}
}
