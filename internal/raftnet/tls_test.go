package raftnet

import (
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

type testCA struct {
	*pki.Authority
	t *testing.T
}

func newTestCA(t *testing.T) testCA {
	t.Helper()
	a, err := pki.NewAuthority("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return testCA{a, t}
}

// issue returns a chain and its key.
func (ca testCA) issue(id pki.Identity) []byte {
	key, request, err := pki.NewRequest()
	chain, issueErr := ca.Issue(request, pki.Subject{Identity: id, Hosts: []string{"127.0.0.1"}, Lifetime: time.Hour}, time.Now())
	if err = errors.Join(err, issueErr); err != nil {
		ca.t.Fatal(err)
	}
	return []byte(chain + key)
}

// secure gives a Net the certificate of a node.
func (ca testCA) secure(o *Options, node int32, plaintext bool) {
	dir := ca.t.TempDir()
	files := tlsnet.Files{Cert: filepath.Join(dir, "node.pem"), Key: filepath.Join(dir, "node.pem"), CA: filepath.Join(dir, "ca.pem")}
	written := errors.Join(pki.WriteFile(files.Cert, ca.issue(pki.NodeIdentity(node))), pki.WriteFile(files.CA, []byte(ca.Bundle())))
	keyring, err := tlsnet.Load(tlsnet.Options{Files: files, Cluster: "test", Role: auth.Node})
	if err = errors.Join(written, err); err != nil {
		ca.t.Fatal(err)
	}
	o.Listener = keyring.Listen(o.Listener, tlsnet.Port{Plaintext: plaintext, Peers: func(pki.Identity) error { return nil }})
	o.Dial = keyring.Dial(dial.TCP(0), tlsnet.Target{Plaintext: plaintext})
}

func TestAppendsOverTLS(t *testing.T) {
	for name, mixed := range map[string]bool{"both secured": false, "one secured": true} {
		t.Run(name, func(t *testing.T) {
			ca := newTestCA(t)
			_, _, _, ta, tb := pair(t, func(o *Options) {
				if o.PingTimeout = 10 * time.Second; !mixed || o.Identity.NodeID == 1 {
					ca.secure(o, o.Identity.NodeID, mixed)
				}
			})
			respond(t, tb, nil)
			id, addr := serverOf(replica(1, 2))
			var resp raft.AppendEntriesResponse
			// The connection for appends may come up after the one that shows the node alive.
			waitFor(t, "an append", func() bool { return ta.AppendEntries(id, addr, entries(5, 8, 100_000), &resp) == nil })
			if !resp.Success || resp.LastLog != 13 {
				t.Errorf("got %+v", resp)
			}
		})
	}
}

// greet says hello to node 1 as another node, with a certificate, or in plaintext for the zero value.
func (ca testCA) greet(d *directory, certified pki.Identity, claimed int32) (answer, error) {
	addr, _ := d.PeerAddr(1)
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		ca.t.Fatal(err)
	}
	defer nc.Close()
	nc.SetDeadline(time.Now().Add(10 * time.Second))
	if certified != (pki.Identity{}) {
		text, roots := ca.issue(certified), pki.Pool()
		cert, err := tls.X509KeyPair(text, text)
		if err != nil || !roots.AppendCertsFromPEM([]byte(ca.Bundle())) {
			ca.t.Fatal(err)
		}
		nc = tls.Client(nc, &tls.Config{ServerName: "127.0.0.1", RootCAs: roots, Certificates: []tls.Certificate{cert}})
	}
	if _, err := nc.Write((&hello{version: protocolVersion, lowest: lowestVersion, from: identityOf(claimed), target: 1}).encode()); err != nil {
		return answer{}, err
	}
	return readAnswer(nc)
}

func TestAnAcceptorChecksTheCertificate(t *testing.T) {
	ca, d := newTestCA(t), newDirectory(t)
	startNode(t, d, 1, func(o *Options) { ca.secure(o, 1, false) })
	if a, err := ca.greet(d, pki.NodeIdentity(2), 2); err != nil || a.status == statusRefused {
		t.Errorf("node 2 gets %+v, %v", a, err)
	}
	for _, node := range []int32{2, 0} {
		if a, err := ca.greet(d, pki.NodeIdentity(node), 3); err != nil || a.status != statusRefused || !strings.Contains(a.reason, "not node 3") {
			t.Errorf("node %d as node 3 gets %+v, %v", node, a, err)
		}
	}
	if a, err := ca.greet(d, pki.NodeIdentity(0), 0); err == nil && a.status != statusRefused {
		t.Errorf("a node without an id gets %+v", a)
	}
	for _, id := range []pki.Identity{{Name: "node 2"}, {Role: auth.Gateway, Name: "2"}, {}} {
		if a, err := ca.greet(d, id, 2); err == nil {
			t.Errorf("%+v gets %+v", id, a)
		}
	}
}

func TestADiallerChecksTheCertificate(t *testing.T) {
	ca, d := newTestCA(t), newDirectory(t)
	var log lines
	startNode(t, d, 3, func(o *Options) { ca.secure(o, 2, false) })
	n := startNode(t, d, 1, func(o *Options) {
		ca.secure(o, 1, false)
		o.Logger = slog.New(slog.NewTextHandler(&log, nil))
	})
	n.Refresh()
	waitFor(t, "the refusal", func() bool { return strings.Contains(log.String(), "that of node 2, not node 3") })
	if n.Alive(3) {
		t.Error("node 3 is alive")
	}
}
