package etcdclient

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http/httptest"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// openMember serves reads to everybody, and advertises one URL.
type openMember struct {
	etcdserverpb.UnimplementedKVServer
	etcdserverpb.UnimplementedClusterServer
	url string
}

func (openMember) Range(context.Context, *etcdserverpb.RangeRequest) (*etcdserverpb.RangeResponse, error) {
	return new(etcdserverpb.RangeResponse), nil
}

func (m openMember) MemberList(context.Context, *etcdserverpb.MemberListRequest) (*etcdserverpb.MemberListResponse, error) {
	return &etcdserverpb.MemberListResponse{Members: []*etcdserverpb.Member{{ClientURLs: []string{m.url}}}}, nil
}

// serveOpenMember returns the address of a member with TLS.
func serveOpenMember(t *testing.T, advertised string, clients tls.ClientAuthType) string {
	api := grpc.NewServer()
	etcdserverpb.RegisterKVServer(api, openMember{})
	etcdserverpb.RegisterClusterServer(api, openMember{url: advertised})
	server := httptest.NewUnstartedServer(api)
	server.EnableHTTP2 = true
	server.TLS = &tls.Config{ClientAuth: clients}
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func TestFindOpen(t *testing.T) {
	t.Parallel()
	const (
		open, closed, down = "https://192.0.2.1:2379", "https://192.0.2.2:2379", "https://192.0.2.3:2379"
		local, alsoRemote  = "https://localhost:2379", "https://127.0.0.2:2379"
	)
	members := map[string]string{
		open:       serveOpenMember(t, open, tls.NoClientCert),
		closed:     serveOpenMember(t, closed, tls.RequireAnyClientCert),
		local:      serveOpenMember(t, local, tls.NoClientCert),
		alsoRemote: serveOpenMember(t, open, tls.NoClientCert),
	}
	connect := func(ctx context.Context, addr string) (net.Conn, error) {
		if to := members["https://"+addr]; to != "" {
			return new(net.Dialer).DialContext(ctx, "tcp", to)
		}
		return nil, errors.New("it is down")
	}
	f := func(want string, endpoints ...string) {
		t.Helper()
		target := Target{Endpoints: endpoints, Prefix: "/raftsman", Cert: "cert.pem", Dial: connect}
		if got := target.FindOpen(t.Context()); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(open, open)
	f("192.0.2.1:2379", "192.0.2.1:2379")
	f(open, closed, down, open)
	f(open, alsoRemote)
	f("", closed, down)
	f("", local, "unix://etcd")
}

func TestFindAnonymous(t *testing.T) {
	t.Parallel()
	f := func(want string, target Target, endpoints ...string) {
		t.Helper()
		target.Endpoints = endpoints
		if got := target.FindAnonymous(t.Context()); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	const plain, secure = "http://192.0.2.1:2379", "https://192.0.2.1:2379"
	f(plain, Target{}, "http://127.0.0.1:2379", plain)
	f(secure, Target{CACert: "ca.pem"}, secure)
	f(plain, Target{Cert: "cert.pem"}, secure, plain)
	f("", Target{Cert: "cert.pem"}, secure, "192.0.2.1:2379")
	f("", Target{User: "raftsman"}, plain)
	f("", Target{}, "http://[::1]:2379", "localhost:2379", "unix://etcd")
}
