package etcdclient

import (
	"context"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// oldEtcd checks tokens as etcd 3.4.23 does: on every call, including a login. That version cannot
// be linked beside the embedded one.
type oldEtcd struct {
	pb.UnimplementedAuthServer
	pb.UnimplementedKVServer
	restarts     atomic.Int64
	withoutToken error // the response to a read without a token
}

func (e *oldEtcd) token() string { return strconv.FormatInt(e.restarts.Load(), 10) }

func (e *oldEtcd) check(ctx context.Context, withoutToken error) error {
	switch tokens := metadata.ValueFromIncomingContext(ctx, rpctypes.TokenFieldNameGRPC); {
	case len(tokens) == 0:
		return withoutToken
	case tokens[0] != e.token():
		return rpctypes.ErrGRPCInvalidAuthToken
	}
	return nil
}

func (e *oldEtcd) Authenticate(ctx context.Context, _ *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	return &pb.AuthenticateResponse{Token: e.token()}, e.check(ctx, nil)
}

func (e *oldEtcd) Range(ctx context.Context, _ *pb.RangeRequest) (*pb.RangeResponse, error) {
	return &pb.RangeResponse{}, e.check(ctx, e.withoutToken)
}

func TestLoginWithExpiredToken(t *testing.T) { checkLogins(t, rpctypes.ErrGRPCUserEmpty) }

func TestLoginBesideClientCertificate(t *testing.T) { checkLogins(t, rpctypes.ErrGRPCPermissionDenied) }

func checkLogins(t *testing.T, withoutToken error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	etcd, server := &oldEtcd{withoutToken: withoutToken}, grpc.NewServer()
	pb.RegisterAuthServer(server, etcd)
	pb.RegisterKVServer(server, etcd)
	go func() { _ = server.Serve(ln) }()
	defer server.Stop()
	client, err := Dial(Target{Endpoints: []string{"http://" + ln.Addr().String()}, User: "raftsman:secret"}, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for restarts := range 3 {
		if _, err := client.Get(ctx, "key"); err != nil {
			t.Fatalf("after %d restarts: %v", restarts, err)
		}
		etcd.restarts.Add(1)
	}
}
