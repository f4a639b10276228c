package tlsnet_test

import (
	"bufio"
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

func notNode3(id pki.Identity) error {
	if id == pki.NodeIdentity(3) {
		return errors.New("removed")
	}
	return nil
}

func TestWhomPortsAdmit(t *testing.T) {
	ca := newCA()
	k := node(t, ca, 1)
	clients, peers := serve(t, k.Keyring, tlsnet.Port{}), serve(t, k.Keyring, tlsnet.Port{Peers: notNode3})
	f := func(cfg *tls.Config, asClient, asPeer bool) {
		t.Helper()
		if _, a := clients.visit(t, cfg); a.peer.Encrypted != asClient {
			t.Errorf("on a client port: %v", a.err)
		}
		if _, a := peers.visit(t, cfg); a.peer.Encrypted != asPeer {
			t.Errorf("on the peer port: %v", a.err)
		}
	}
	upTo := func(version uint16) *tls.Config {
		cfg := client(ca, issue(ca, pki.NodeIdentity(2)))
		cfg.MinVersion, cfg.MaxVersion = tls.VersionTLS10, version
		return cfg
	}
	f(upTo(tls.VersionTLS13), true, true)
	f(upTo(tls.VersionTLS12), true, false)
	f(upTo(tls.VersionTLS11), false, false)
	f(client(ca, ""), true, false)
	f(client(ca, issue(ca, alice)), true, false)
	f(client(ca, issue(newCA(), alice)), true, false)
	f(client(ca, issue(ca, edge)), true, false)
	f(client(ca, issue(ca, pki.NodeIdentity(3))), true, false)
	f(client(ca, issue(newCA(), pki.NodeIdentity(2))), false, false)

	// Certificates are public: it is the key that counts.
	keyless := upTo(tls.VersionTLS13)
	must(keyless.GetClientCertificate(nil)).PrivateKey = must(client(ca, issue(ca, alice)).GetClientCertificate(nil)).PrivateKey
	f(keyless, false, false)
}

func TestPlaintextClients(t *testing.T) {
	k := node(t, newCA(), 1)
	open, closed, web := serve(t, k.Keyring, tlsnet.Port{Plaintext: true}), serve(t, k.Keyring, tlsnet.Port{}), serve(t, k.Keyring, tlsnet.Port{HTTP: true})
	if a := open.meet(t, open.plain()); a.err != nil || a.peer.Encrypted {
		t.Errorf("got %+v", a)
	}
	if a := closed.meet(t, closed.plain()); !errors.Is(a.err, tlsnet.ErrPlaintext) {
		t.Errorf("got %+v", a)
	}
	nc := web.plain()
	defer nc.Close()
	io.WriteString(nc, "GET / HTTP/1.1\r\nHost: node\r\n\r\n")
	resp := must(http.ReadResponse(bufio.NewReader(nc), nil))
	if body := must(io.ReadAll(resp.Body)); resp.StatusCode != http.StatusBadRequest || string(body) != tlsnet.PlaintextRefusal+"\n" {
		t.Errorf("got %s: %s", resp.Status, body)
	}
}

func TestDialFallsBackOnlyToANodeWithoutTLS(t *testing.T) {
	ca, fallback := newCA(), tlsnet.Target{Plaintext: true, Admit: notNode3}
	k, unsecured := node(t, ca, 1), serve(t, nil, tlsnet.Port{})
	if _, err := unsecured.dial(t, k, tlsnet.Target{}); err == nil {
		t.Error("connected without TLS")
	}
	<-unsecured.arrivals
	nc := must(unsecured.dial(t, k, fallback))
	<-unsecured.arrivals // the attempt with TLS
	if a := unsecured.meet(t, nc); a.err != nil {
		t.Error(a.err)
	}

	s := serve(t, node(t, ca, 2).Keyring, tlsnet.Port{Plaintext: true})
	nc = must(s.dial(t, k, fallback))
	if a := s.meet(t, nc); a.peer.Identity != pki.NodeIdentity(1) || must(tlsnet.PeerOf(nc)).Identity != pki.NodeIdentity(2) {
		t.Errorf("got %+v", a)
	}

	for want, other := range map[string]holder{
		"unknown authority": node(t, newCA(), 2), "not that of a node": load(t, ca, edge, tlsnet.Files{}), "removed": node(t, ca, 3),
	} {
		if _, err := serve(t, other.Keyring, tlsnet.Port{Plaintext: true}).dial(t, k, fallback); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestPublicCertificateByName(t *testing.T) {
	ca, public := newCA(), newCA()
	pair := file(t, issue(public, edge, "kafka.example"))
	s := serve(t, load(t, ca, pki.NodeIdentity(1), tlsnet.Files{PublicCert: pair, PublicKey: pair}).Keyring, tlsnet.Port{})
	for name, trusted := range map[string]*pki.Authority{"kafka.example": public, pki.EtcdName("test"): ca, "127.0.0.1": ca} {
		cfg := client(trusted, "")
		cfg.ServerName = name
		if _, a := s.visit(t, cfg); a.err != nil {
			t.Errorf("%s: %v", name, a.err)
		}
	}
}

func TestSessionsAreNotResumed(t *testing.T) {
	ca := newCA()
	s := serve(t, node(t, ca, 1).Keyring, tlsnet.Port{})
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		cfg, tickets := client(ca, issue(ca, alice)), tls.NewLRUClientSessionCache(1)
		cfg.MaxVersion, cfg.ClientSessionCache = version, tickets
		for range 2 {
			nc, a := s.visit(t, cfg)
			if _, ticket := tickets.Get(cfg.ServerName); a.err != nil || ticket || nc.ConnectionState().DidResume {
				t.Errorf("%s: a ticket: %v, %v", tls.VersionName(version), ticket, a.err)
			}
		}
	}
}
