package etcdmember_test

import (
	"crypto/x509"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/etcd/etcdmember"
	"github.com/raftsman/raftsman/internal/etcd/localetcd"
	"github.com/raftsman/raftsman/internal/security/pki"
)

func TestAdmitReachesOpenConnections(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, dir := t.Context(), enroll.DirOf(t.TempDir())
	own, err := enroll.Open(ctx, enroll.Options{Dir: dir, Cluster: "test", Node: 1, Bootstrap: true, Logger: slog.New(slog.DiscardHandler)})
	must(err)
	var denied atomic.Bool
	secured := &etcdmember.TLS{Keyring: own.Keyring, KeyPair: dir.KeyPair(), CA: dir.Bundle(), Name: pki.EtcdName("test"), Admit: func(*x509.Certificate) error {
		if denied.Load() {
			return errors.New("denied")
		}
		return nil
	}}
	etcd, err := localetcd.Start(ctx, "127.0.0.1:0", t.TempDir(), localetcd.Options{TLS: secured})
	must(err)
	t.Cleanup(etcd.Close)
	connect := func() *grpc.ClientConn {
		conn, err := grpc.NewClient("passthrough:///"+etcd.Clients[0].Addr().String(), secured.DialOptions(nil)...)
		must(err)
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	conn, put := connect(), &pb.PutRequest{Key: []byte("k")}
	watch, err := pb.NewWatchClient(conn).Watch(ctx, grpc.WaitForReady(true))
	must(err)
	must(watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: put.Key}}}))
	_, err = watch.Recv()
	must(err)

	denied.Store(true)
	if _, err := pb.NewKVClient(conn).Put(ctx, put); status.Code(err) != codes.PermissionDenied {
		t.Errorf("a write: %v", err)
	}
	_, err = etcd.Server.Put(ctx, put)
	must(err)
	if event, err := watch.Recv(); status.Code(err) != codes.PermissionDenied {
		t.Errorf("the watch: %v, %v", event, err)
	}
	if _, err := pb.NewKVClient(connect()).Put(ctx, put); status.Code(err) != codes.Unavailable {
		t.Errorf("a connection to a denied member: %v", err)
	}
}
