package etcdmember

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/etcdhttp"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"
)

// peerReadTimeout is etcd's own limit for a request, which can carry a snapshot.
const peerReadTimeout = 5 * time.Minute

// startEtcd starts a member, and serves its peer port: etcd has no hooks to refuse a peer's certificate
// or to hold its version. Call closePeers after the member has stopped. t may be nil.
func (t *TLS) startEtcd(cfg *embed.Config, level func() int) (e *embed.Etcd, closePeers func(), err error) {
	addr := cfg.ListenPeerUrls[0]
	secured := addr.Scheme == "https"
	var secure, client *tls.Config
	if secured {
		if secure, err = cfg.PeerTLSInfo.ServerConfig(); err != nil {
			return nil, nil, err
		}
		if client, err = cfg.PeerTLSInfo.ClientConfig(); err != nil {
			return nil, nil, err
		}
	}
	addr.Scheme = "http" // etcd's TLS listener ends at its first error, even if the process is only short of descriptors
	ln, err := rafthttp.NewListener(addr, nil)
	if err != nil {
		return nil, nil, err
	}
	cfg.ListenPeerUrls = nil
	if e, err = embed.StartEtcd(cfg); err != nil {
		ln.Close()
		return nil, nil, err
	}
	server := &http.Server{
		Handler:     refuseBrowsers(holdVersion(e.Server, level, etcdhttp.NewPeerHandler(e.GetLogger(), e.Server))),
		ReadTimeout: peerReadTimeout,
		ErrorLog:    log.New(io.Discard, "", 0),
	}
	var serving sync.WaitGroup
	ctx, cancel := context.WithCancel(context.Background())
	switch {
	case secured && t.Admit != nil:
		ln = peerListener{ln, secure, t.Admit}
		server.Handler = guardPeers(e, server.Handler)
		server.ConnContext = func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, peerConnKey{}, c) }
		serving.Go(func() { t.isolateDenied(ctx, e.Server, client) })
	case secured:
		ln = tls.NewListener(ln, secure)
	}
	serving.Go(func() {
		_ = server.Serve(ln) // it fails only when it is closed, or cannot accept any more
		e.Server.HardStop()
	})
	return e, func() {
		cancel()
		server.Close()
		serving.Wait()
	}, nil
}

func guardPeers(e *embed.Etcd, next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		conn := r.Context().Value(peerConnKey{}).(*peerConn)
		refused := conn.admit()
		if conn.served.Store(refused == nil); refused == nil {
			next.ServeHTTP(w, r)
			return
		}
		// A member stops at 403 and 410. It must learn of its removal, but may be needed for the quorum until then.
		code := http.StatusUnauthorized
		if from, err := types.IDFromString(r.Header.Get("X-Server-From")); err == nil && e.Server.IsIDRemoved(uint64(from)) {
			code = http.StatusGone
		}
		w.Header().Set("Connection", "close")
		w.Header().Set("X-Server-Version", r.Header.Get("X-Server-Version")) // a stream checks this before the status
		http.Error(w, refused.Error(), code)
	}
}

// peerListener adds TLS, which must require a client certificate.
type peerListener struct {
	net.Listener
	secure *tls.Config
	admit  func(*x509.Certificate) error
}

func (l peerListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	secured := tls.Server(conn, l.secure)
	// admit is first called for a request, so after the handshake.
	cert := sync.OnceValue(func() *x509.Certificate { return secured.ConnectionState().PeerCertificates[0] })
	return &peerConn{Conn: secured, admit: func() error { return l.admit(cert()) }}, nil
}

type peerConnKey struct{}

// peerConn closes itself when its certificate is refused during a request, such as a stream of raft messages.
type peerConn struct {
	net.Conn
	admit  func() error
	served atomic.Bool // its latest request was admitted
}

func (c *peerConn) check() (err error) {
	if c.served.Load() {
		if err = c.admit(); err != nil {
			c.Close()
		}
	}
	return err
}

func (c *peerConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if refused := c.check(); refused != nil {
		return 0, refused
	}
	return n, err
}

func (c *peerConn) Write(b []byte) (int, error) {
	if err := c.check(); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}
