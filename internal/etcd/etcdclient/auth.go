package etcdclient

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/raftsman/raftsman/internal/security/pki"
)

const authenticate = "/etcdserverpb.Auth/Authenticate"

// authenticateWithoutToken repeats a refused login on a client without a user. etcd's client sends
// its expired token with a login, and early releases of etcd 3.4 and 3.5 refuse that.
func authenticateWithoutToken(dial func() (*clientv3.Client, error)) grpc.DialOption {
	return grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		err := invoke(ctx, method, req, reply, cc, opts...)
		if method != authenticate || !errors.Is(rpctypes.Error(err), rpctypes.ErrInvalidAuthToken) {
			return err
		}
		anonymous, err := dial()
		if err != nil {
			return err
		}
		defer anonymous.Close()
		return anonymous.ActiveConnection().Invoke(ctx, method, req, reply, opts...)
	})
}

// authenticateLater makes clientv3.New return without a token: with a user it
// would wait for etcd's, and a node could not start while etcd is away. The
// client takes a token when etcd first asks for one.
func authenticateLater() grpc.DialOption {
	var asked, loggedIn atomic.Bool
	return grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		if method == authenticate && !asked.Swap(true) {
			return rpctypes.ErrGRPCAuthNotEnabled
		}
		hadToken := loggedIn.Load()
		err := invoke(ctx, method, req, reply, cc, opts...)
		switch {
		case method == authenticate:
			loggedIn.CompareAndSwap(false, err == nil)
		case !hadToken && errors.Is(rpctypes.Error(err), rpctypes.ErrPermissionDenied):
			// etcd took the client certificate's name as the user, so it will never ask for a token.
			return rpctypes.ErrGRPCUserEmpty
		}
		return err
	})
}

// warnOfCertificate says that the client certificate for etcd has expired, or
// will do so within a day. It is read again for each connection: a new file is
// enough.
func (c *Client) warnOfCertificate() {
	file := c.opts.Cert
	cert := readCertificate(file)
	if cert == nil {
		return
	}
	const do = "put a new certificate and key in their files; the node need not be restarted"
	switch left := cert.NotAfter.Sub(c.opts.Now()); {
	case left < 0:
		c.opts.Logger.Error("the client certificate for etcd has expired", "file", file, "not_after", cert.NotAfter, "do", do)
	case left < 24*time.Hour:
		c.opts.Logger.Warn("the client certificate for etcd expires within a day", "file", file, "not_after", cert.NotAfter, "do", do)
	}
}

// CheckCertificate returns an error if the client certificate has expired. Open connections hide that.
func (c *Client) CheckCertificate() error {
	if cert := readCertificate(c.opts.Cert); cert != nil && c.opts.Now().After(cert.NotAfter) {
		return fmt.Errorf("%s was valid until %s", c.opts.Cert, cert.NotAfter.Format(time.RFC3339))
	}
	return nil
}

// readCertificate returns nil if there is none. Connecting reports an unreadable file.
func readCertificate(file string) *x509.Certificate {
	if file == "" {
		return nil
	}
	block, _ := pem.Decode([]byte(pki.ReadFile(file).Text))
	if block == nil {
		return nil
	}
	cert, _ := x509.ParseCertificate(block.Bytes)
	return cert
}
