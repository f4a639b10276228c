package tlsnet

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"time"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/security/auth"
	"github.com/raftsman/raftsman/internal/security/pki"
)

const handshakeTimeout = 5 * time.Second

// Target says what a dialer expects of the nodes that it connects to.
type Target struct {
	// Plaintext connects again without TLS to a node that does not speak it.
	Plaintext bool
	// Protocols are offered through ALPN.
	Protocols []string
	// Admit may refuse a node; optional.
	Admit func(pki.Identity) error
}

// Dial returns a dialer that presents the keyring's certificate, and accepts only nodes of the cluster.
func (k *Keyring) Dial(open dial.Func, to Target) dial.Func {
	if k == nil {
		return open
	}
	return func(ctx context.Context, addr string) (net.Conn, error) {
		raw, err := open(ctx, addr)
		if err != nil {
			return nil, err
		}
		c, m := &Conn{raw: raw, keyring: k, wire: wire{Conn: raw}}, k.Material()
		spoke := false
		cfg := &tls.Config{
			MinVersion: tls.VersionTLS13, NextProtos: to.Protocols, DynamicRecordSizingDisabled: true,
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return m.own, nil },
			InsecureSkipVerify:   true, // VerifyConnection checks the chain, and the identity instead of a host name
			VerifyConnection: func(state tls.ConnectionState) error {
				spoke = true
				return k.admitNode(c, state.PeerCertificates, to)
			},
		}
		c.shake = func(c *Conn) error { return c.secure(tls.Client(&c.wire, cfg), m) }
		if err = shakeInTime(ctx, c); err == nil {
			return c, nil
		}
		c.Close()
		if to.Plaintext && !spoke && ctx.Err() == nil {
			return open(ctx, addr)
		}
		return nil, fmt.Errorf("TLS with %s: %w", addr, err)
	}
}

func shakeInTime(ctx context.Context, c *Conn) error {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { c.raw.Close() })
	err := c.Handshake()
	if !stop() {
		return ctx.Err()
	}
	return err
}

func (k *Keyring) admitNode(c *Conn, chain []*x509.Certificate, to Target) error {
	peer, err := k.identify(chain, x509.ExtKeyUsageServerAuth)
	if err != nil {
		return err
	}
	if peer.Identity.Role != auth.Node {
		return fmt.Errorf("the certificate of %q is not that of a node of this cluster", chain[0].Subject)
	}
	c.peer = peer
	if to.Admit != nil {
		return to.Admit(peer.Identity)
	}
	return nil
}
