package tlsnet_test

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

const patience = 20 * time.Second

var alice, edge = pki.Identity{Name: "alice"}, pki.Identity{Role: auth.Gateway, Name: "edge"}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newCA() *pki.Authority { return must(pki.NewAuthority("test", time.Now())) }

// issue returns a chain and its key.
func issue(ca *pki.Authority, id pki.Identity, hosts ...string) string {
	key, request, err := pki.NewRequest()
	return must(ca.Issue(must(request, err), pki.Subject{Identity: id, Hosts: append(hosts, "127.0.0.1"), Lifetime: time.Hour}, time.Now())) + key
}

func write(t *testing.T, name, text string) string {
	t.Helper()
	if err := pki.WriteFile(name, []byte(text)); err != nil {
		t.Fatal(err)
	}
	return name
}

func file(t *testing.T, text string) string {
	t.Helper()
	return write(t, filepath.Join(t.TempDir(), "file.pem"), text)
}

type holder struct {
	*tlsnet.Keyring
	files tlsnet.Files
}

// load returns the keyring of a node or a gateway. files has the optional ones.
func load(t *testing.T, ca *pki.Authority, id pki.Identity, files tlsnet.Files) holder {
	t.Helper()
	files.Cert, files.CA = file(t, issue(ca, id)), file(t, ca.Bundle())
	files.Key = files.Cert
	return holder{must(tlsnet.Load(tlsnet.Options{Files: files, Cluster: "test", Role: id.Role, Logger: slog.New(slog.DiscardHandler)})), files}
}

func node(t *testing.T, ca *pki.Authority, id int32) holder {
	t.Helper()
	return load(t, ca, pki.NodeIdentity(id), tlsnet.Files{})
}

// server greets each connection with one byte once the client has sent one.
type server struct {
	addr     string
	arrivals chan arrival
}

type arrival struct {
	net.Conn
	peer tlsnet.Peer
	err  error
}

func serve(t *testing.T, k *tlsnet.Keyring, port tlsnet.Port) server {
	t.Helper()
	ln := k.Listen(must(net.Listen("tcp", "127.0.0.1:0")), port)
	t.Cleanup(func() { ln.Close() })
	s := server{ln.Addr().String(), make(chan arrival, 16)}
	go func() {
		for nc, err := ln.Accept(); err == nil; nc, err = ln.Accept() {
			a, first := arrival{Conn: nc}, make([]byte, 1)
			nc.SetDeadline(time.Now().Add(patience))
			if _, a.err = nc.Read(first); a.err == nil && first[0] != '?' {
				a.err = errors.New("not a question")
			}
			if a.err == nil {
				a.peer, a.err = tlsnet.PeerOf(nc)
				io.WriteString(nc, "!")
			} else {
				nc.Close()
			}
			s.arrivals <- a
		}
	}()
	return s
}

// meet completes a connection, and returns the server's side of it.
func (s server) meet(t *testing.T, nc net.Conn) arrival {
	t.Helper()
	nc.SetDeadline(time.Now().Add(patience))
	_, err := io.WriteString(nc, "?")
	if err == nil {
		_, err = nc.Read(make([]byte, 1))
	}
	a := <-s.arrivals
	t.Cleanup(func() { nc.Close(); a.Close() })
	if (err == nil) != (a.err == nil) {
		t.Fatalf("the client got %v, and the server %v", err, a.err)
	}
	return a
}

func (s server) plain() net.Conn { return must(net.Dial("tcp", s.addr)) }

func (s server) dial(t *testing.T, from holder, to tlsnet.Target) (net.Conn, error) {
	return from.Dial(dial.TCP(patience), to)(t.Context(), s.addr)
}

// client trusts a CA, and presents a certificate unless pair is empty.
func client(trusted *pki.Authority, pair string) *tls.Config {
	cfg := &tls.Config{ServerName: "127.0.0.1", RootCAs: pki.Pool(must(pki.ParseCertificates([]byte(trusted.Bundle())))...)}
	if pair != "" {
		cert := must(tls.X509KeyPair([]byte(pair), []byte(pair)))
		cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil }
	}
	return cfg
}

func (s server) visit(t *testing.T, cfg *tls.Config) (*tls.Conn, arrival) {
	t.Helper()
	nc := tls.Client(s.plain(), cfg)
	return nc, s.meet(t, nc)
}
