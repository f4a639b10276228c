package tlsnet

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/security/pki"
)

// Peer is what is known of a connection's other end.
type Peer struct {
	Encrypted   bool
	Certificate *x509.Certificate // nil unless one was presented and verified
	Identity    pki.Identity
	// ClusterCA says that a CA in Files.CA has signed Certificate, and not one in Files.ClientCA.
	ClusterCA bool
	// BadCertificate says why a client's certificate is ignored. The client can still log in otherwise.
	BadCertificate error

	chain []*x509.Certificate
}

// Conn is a connection with or without TLS. Its first Read or Write waits for the handshake,
// within the connection's deadlines.
type Conn struct {
	raw     net.Conn
	keyring *Keyring
	wire    wire

	shake  func(*Conn) error
	once   sync.Once
	failed error
	tls    atomic.Pointer[tls.Conn] // set when the handshake has succeeded
	peer   Peer

	writing sync.Mutex
	resets  atomic.Bool // Close is to reset the connection
	closed  atomic.Bool
}

// PeerOf waits for the handshake of any connection, and returns its other end.
func PeerOf(nc net.Conn) (Peer, error) {
	c, ok := nc.(*Conn)
	if !ok {
		return Peer{}, nil
	}
	if err := c.Handshake(); err != nil {
		return Peer{}, err
	}
	return c.peer, nil
}

// Raw returns the connection beneath a Conn, and any other as it is.
func Raw(nc net.Conn) net.Conn {
	if c, ok := nc.(*Conn); ok {
		return c.raw
	}
	return nc
}

type connKey struct{}

// WithConn is for http.Server.ConnContext.
func WithConn(ctx context.Context, nc net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, nc)
}

// PeerOfRequest returns the other end of the connection of WithConn.
func PeerOfRequest(ctx context.Context) Peer {
	nc, _ := ctx.Value(connKey{}).(net.Conn)
	peer, _ := PeerOf(nc) // a request has arrived, so the handshake has succeeded
	return peer
}

// SessionOfRequest returns the TLS session of the connection of WithConn, or the zero value.
func SessionOfRequest(ctx context.Context) tls.ConnectionState {
	if c, ok := ctx.Value(connKey{}).(*Conn); ok && c.tls.Load() != nil {
		return c.tls.Load().ConnectionState()
	}
	return tls.ConnectionState{}
}

// Handshake runs once. Later calls return its result.
func (c *Conn) Handshake() error {
	c.once.Do(func() { c.failed = c.shake(c) })
	return c.failed
}

func (c *Conn) secure(t *tls.Conn, m *Material) error {
	if err := t.Handshake(); err != nil {
		return err
	}
	c.peer.Encrypted = true
	c.tls.Store(t)
	if c.peer.Certificate != nil {
		c.keyring.track(c, m)
	}
	return nil
}

// CertifiedNode returns the id in the other end's certificate, or false without TLS. It is called
// after the handshake.
func (c *Conn) CertifiedNode() (int32, bool) {
	id, _ := c.peer.Identity.Node()
	return id, c.peer.Encrypted
}

func (c *Conn) Read(p []byte) (int, error) {
	if err := c.Handshake(); err != nil {
		return 0, err
	}
	if t := c.tls.Load(); t != nil {
		return t.Read(p)
	}
	return c.wire.Read(p)
}

func (c *Conn) Write(p []byte) (int, error) {
	rest := net.Buffers{p}
	if _, err := c.WriteBuffers(&rest); err != nil {
		return 0, err
	}
	return len(p), nil
}

// WriteBuffers writes and consumes bufs in few system calls, and returns the bytes that reached
// the socket. Unlike with tls.Conn, a write that has missed its deadline can be continued by
// another call, even if bufs is empty by then.
func (c *Conn) WriteBuffers(bufs *net.Buffers) (sent int64, err error) {
	if err := c.Handshake(); err != nil {
		return 0, err
	}
	t := c.tls.Load()
	if t == nil {
		return bufs.WriteTo(c.raw)
	}
	c.writing.Lock()
	defer c.writing.Unlock()
	for {
		n, err := c.wire.flush()
		if sent += int64(n); err != nil || len(*bufs) == 0 {
			return sent, err
		}
		c.wire.hold()
		if err := encrypt(t, bufs); err != nil {
			return sent, err
		}
	}
}

// CloseWrite ends the connection in one direction.
func (c *Conn) CloseWrite() error {
	half, ok := c.raw.(interface{ CloseWrite() error })
	if !ok {
		return errors.ErrUnsupported
	}
	c.notifyClose()
	return half.CloseWrite()
}

// Close does not wait for the other end.
func (c *Conn) Close() error {
	if !c.closed.Swap(true) {
		c.keyring.forget(c)
		if !c.resets.Load() {
			c.notifyClose()
		}
	}
	return c.raw.Close()
}

// notifyClose tells the other end that nothing is cut off, if that is possible at once.
func (c *Conn) notifyClose() {
	t := c.tls.Load()
	if t == nil || !c.writing.TryLock() {
		return
	}
	defer c.writing.Unlock()
	soon := func() error { return c.raw.SetWriteDeadline(time.Now().Add(10 * time.Millisecond)) }
	if soon() != nil {
		return
	}
	c.wire.hold()
	if t.CloseWrite() == nil && soon() == nil {
		_, _ = c.wire.flush() // the other end may have gone
	}
}

// SetLinger is that of net.TCPConn. With 0, Close resets the connection.
func (c *Conn) SetLinger(seconds int) error {
	tcp, ok := c.raw.(*net.TCPConn)
	if !ok {
		return errors.ErrUnsupported
	}
	c.resets.Store(seconds == 0)
	return tcp.SetLinger(seconds)
}

// LocalAddr implements net.Conn.
func (c *Conn) LocalAddr() net.Addr { return c.raw.LocalAddr() }

// RemoteAddr implements net.Conn.
func (c *Conn) RemoteAddr() net.Addr { return c.raw.RemoteAddr() }

// SetDeadline implements net.Conn.
func (c *Conn) SetDeadline(t time.Time) error { return c.raw.SetDeadline(t) }

// SetReadDeadline implements net.Conn.
func (c *Conn) SetReadDeadline(t time.Time) error { return c.raw.SetReadDeadline(t) }

// SetWriteDeadline implements net.Conn.
func (c *Conn) SetWriteDeadline(t time.Time) error { return c.raw.SetWriteDeadline(t) }

// WriteBuffers writes to any connection in few system calls. See Conn.WriteBuffers.
func WriteBuffers(nc net.Conn, bufs *net.Buffers) (int64, error) {
	if c, ok := nc.(*Conn); ok {
		return c.WriteBuffers(bufs)
	}
	return bufs.WriteTo(nc)
}
