package tlsnet_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

func block(kind string) string {
	return "-----BEGIN " + kind + "-----\nAAAA\n-----END " + kind + "-----\n"
}

func TestABadFileBlocksNoOther(t *testing.T) {
	ca, id := newCA(), pki.NodeIdentity(1)
	for bad := range 4 {
		public := file(t, issue(ca, edge))
		k := load(t, ca, id, tlsnet.Files{ClientCA: file(t, newCA().Bundle()), PublicCert: public, PublicKey: public})
		s := serve(t, k.Keyring, tlsnet.Port{})
		trusts := func(other *pki.Authority) bool {
			_, a := s.visit(t, client(ca, issue(other, alice)))
			return a.peer.Certificate != nil
		}
		serves := func(name string) bool {
			cfg := client(ca, "")
			cfg.ServerName = name
			_, a := s.visit(t, cfg)
			return a.err == nil
		}
		added, clients := newCA(), newCA()
		names := []string{k.files.Cert, k.files.CA, k.files.ClientCA, public}
		renewed := []string{issue(ca, id, "own.example"), ca.Bundle() + added.Bundle(), clients.Bundle(), issue(ca, edge, "public.example")}
		for i, name := range names {
			write(t, name, renewed[i])
		}
		if err := os.Remove(names[bad]); err != nil {
			t.Fatal(err)
		}
		if err := k.Reload(); err == nil || k.Problem() != "" {
			t.Errorf("the first reload: %v, and the problem %q", err, k.Problem())
		}
		if m := k.Material(); k.Reload() == nil || k.Material() != m || !strings.Contains(k.Problem(), names[bad]) {
			t.Errorf("the second reload changes something, or has the problem %q", k.Problem())
		}
		for i, adopted := range []bool{serves("own.example"), trusts(added), trusts(clients), serves("public.example")} {
			if adopted == (i == bad) {
				t.Errorf("without file %d, file %d is adopted: %v", bad, i, adopted)
			}
		}
		if write(t, names[bad], renewed[bad]); k.Reload() != nil || k.Problem() != "" {
			t.Errorf("the problem remains: %q", k.Problem())
		}
	}
}

func TestUnusableCAsAreSkipped(t *testing.T) {
	ca := newCA()
	k := node(t, ca, 1)
	write(t, k.files.CA, block("CERTIFICATE")+ca.Bundle())
	if err := k.Reload(); err != nil || string(k.Material().Bundle) != ca.Bundle() {
		t.Errorf("got %s, %v", k.Material().Bundle, err)
	}
}

func TestErrorsNameFileAndRemedy(t *testing.T) {
	ca := newCA()
	k := node(t, ca, 1)
	leaf, pair := k.Material().Leaf, string(k.Material().KeyPair)
	cert := string(pki.EncodeCertificates(leaf))
	f := func(text, want string) {
		t.Helper()
		write(t, k.files.Cert, text)
		if err := k.Reload(); err == nil || !strings.Contains(err.Error(), k.files.Cert) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	f(cert+block("ENCRYPTED PRIVATE KEY"), "openssl pkey")
	f(cert+strings.Replace(block("EC PRIVATE KEY"), "\n", "\nProc-Type: 4,ENCRYPTED\n\n", 1), "the key is encrypted")
	f(cert, "no private key")
	f(cert[:100], "truncated")
	f(string(leaf.Raw), "openssl x509 -inform der")
	f(block("PKCS7"), "openssl pkcs7")
	f(block("CERTIFICATE REQUEST"), "holds a CERTIFICATE REQUEST")
	f(pair+block("CERTIFICATE"), "certificate 2")
	f(ca.Bundle()+pair, "wrong order")
	f(issue(newCA(), pki.NodeIdentity(1)), "intermediate CA")
}

func TestEveryFileIsWatched(t *testing.T) {
	const day = 24 * time.Hour
	now, key := time.Now().Truncate(time.Second), ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	valid := func(name string, from, until time.Duration) string {
		template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(from), NotAfter: now.Add(until)}
		return string(pki.EncodeCertificates(&x509.Certificate{Raw: must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))}))
	}
	var files tlsnet.Files
	f := func(setting *string, text string, due time.Duration) {
		t.Helper()
		files = tlsnet.Files{}
		*setting = file(t, text)
		k := load(t, newCA(), pki.NodeIdentity(1), files)
		all, got := k.Material().Expiries, make(map[string]time.Duration)
		for _, e := range all {
			got[e.File] = e.Due().Sub(now)
		}
		if len(got) != 3 || got[*setting] != due || (all[0].File == *setting) != (due < 0) {
			t.Errorf("got %v, want %v for %s", got, due, *setting)
		}
		registry := prometheus.NewPedanticRegistry()
		registry.MustRegister(k.Metric())
		if families := must(registry.Gather()); len(families) != 3 || len(families[2].Metric) != 3 {
			t.Errorf("metrics: %v", families)
		}
	}
	lasting, expiring, expired := valid("a", 0, 100*day), valid("b", -100*day, day), valid("c", -100*day, -day)
	for _, setting := range []*string{&files.ClientCA, &files.EtcdCA, &files.EtcdCert, &files.OAuthCA} {
		f(setting, lasting+expiring, -13*day)
	}
	f(&files.EtcdCert, valid("short-lived", 0, day), 20*time.Hour)
	f(&files.ClientCA, expired, -15*day)
	f(&files.ClientCA, expired+lasting, 86*day)
	f(&files.ClientCA, expiring+valid("b", 0, 100*day), 86*day)
}
