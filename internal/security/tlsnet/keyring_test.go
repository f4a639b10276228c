package tlsnet_test

import (
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

func TestReloadKeepsThePairUntilAValidOneComes(t *testing.T) {
	ca, id := newCA(), pki.NodeIdentity(1)
	k := node(t, ca, 1)
	s := serve(t, k.Keyring, tlsnet.Port{})
	served := func() string {
		nc, _ := s.visit(t, client(ca, ""))
		return pki.Fingerprint(nc.ConnectionState().PeerCertificates[0])
	}
	before := served()
	refused := func(pair, want string) {
		t.Helper()
		write(t, k.files.Cert, pair)
		if err := k.Reload(); err == nil || !strings.Contains(err.Error(), want) || served() != before {
			t.Errorf("got %v, want %q and the old certificate", err, want)
		}
	}
	const keyBegins = "-----BEGIN PRIVATE"
	chain, _, _ := strings.Cut(issue(ca, id), keyBegins)
	key, request, err := pki.NewRequest()
	expired := must(ca.Issue(must(request, err), pki.Subject{Identity: id, Lifetime: time.Hour}, time.Now().Add(-2*time.Hour)))
	refused("", "PEM")
	refused(chain+key, "does not match")
	refused(expired+key, "expired")
	refused(issue(newCA(), id), "must be signed by a CA")
	refused(issue(ca, alice), "URI:raftsman://test/node/ID")
	refused(issue(ca, pki.NodeIdentity(2)), "is for Node:2")

	write(t, k.files.Cert, issue(ca, id))
	if err := k.Reload(); err != nil || served() == before {
		t.Errorf("the old certificate is served: %v", err)
	}
}

func TestRetiringACAClosesItsConnections(t *testing.T) {
	old := newCA()
	rotating := must(old.Rotate(2, time.Now()))
	k := node(t, old, 1)
	s, behind := serve(t, k.Keyring, tlsnet.Port{}), serve(t, node(t, old, 2).Keyring, tlsnet.Port{})
	adopt := func(ca *pki.Authority) {
		write(t, k.files.CA, ca.Bundle())
		write(t, k.files.Cert, issue(ca, pki.NodeIdentity(1)))
		if err := k.Reload(); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(nc net.Conn, open bool) {
		t.Helper()
		if _, err := io.WriteString(nc, "."); open && err != nil || !open && !errors.Is(err, net.ErrClosed) {
			t.Errorf("got %v", err)
		}
	}
	_, ofOld := s.visit(t, client(old, issue(old, alice)))
	_, uncertified := s.visit(t, client(old, ""))
	adopt(rotating)
	_, ofNew := s.visit(t, client(old, issue(rotating, alice)))
	dialled := must(behind.dial(t, k, tlsnet.Target{}))
	behind.meet(t, dialled)
	expect(ofOld, true)
	expect(dialled, true)

	adopt(rotating.Retire(3))
	expect(ofOld, false)
	expect(dialled, false)
	expect(ofNew, true)
	expect(uncertified, true)
	if _, a := s.visit(t, client(rotating, issue(old, alice))); a.peer.Certificate != nil || a.peer.BadCertificate == nil {
		t.Error("a certificate of the retired CA is admitted")
	}
}

func TestAClientCAConfersNoIdentity(t *testing.T) {
	ca, clients := newCA(), newCA()
	k := load(t, ca, pki.NodeIdentity(1), tlsnet.Files{ClientCA: file(t, clients.Bundle())})
	posing := client(ca, issue(clients, pki.NodeIdentity(2)))
	if _, a := serve(t, k.Keyring, tlsnet.Port{}).visit(t, posing); a.err != nil || a.peer.Certificate == nil || a.peer.Identity != (pki.Identity{}) {
		t.Errorf("admitted as %+v, %v", a.peer.Identity, a.err)
	}
	if _, a := serve(t, k.Keyring, tlsnet.Port{Peers: func(pki.Identity) error { return nil }}).visit(t, posing); a.err == nil {
		t.Error("admitted as a peer")
	}
	if _, err := serve(t, node(t, clients, 2).Keyring, tlsnet.Port{}).dial(t, k, tlsnet.Target{}); err == nil {
		t.Error("dialled as a node")
	}
}
