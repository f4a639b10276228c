package localcluster

import (
	"log/slog"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/etcd/etcdmember"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func TestEtcdRestartsWhenItsListenerFails(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c := Cluster{opts: Options{Dir: t.TempDir(), Disposable: true}, log: slog.New(slog.DiscardHandler)}
	ctx, dir := t.Context(), enroll.DirOf(t.TempDir())
	own, err := enroll.Open(ctx, enroll.Options{Dir: dir, Cluster: "test", Node: 1, Bootstrap: true, Logger: c.log})
	must(err)
	tls := &etcdmember.TLS{Keyring: own.Keyring, KeyPair: dir.KeyPair(), CA: dir.Bundle(), Name: pki.EtcdName("test")}
	c.Etcd, err = c.address("127.0.0.1", 0, 0, nil)
	must(err)
	etcd, err := c.startEtcd(ctx, tls)
	must(err)
	must(etcd.Clients[0].Close())
	t.Cleanup(c.superviseEtcd(ctx, etcd, tls))

	conn, err := grpc.NewClient("passthrough:///"+c.Etcd.Listen, tls.DialOptions(nil)...)
	must(err)
	defer conn.Close()
	testwait.True(t, "a write to etcd", func() bool {
		_, err := pb.NewKVClient(conn).Put(ctx, &pb.PutRequest{Key: []byte("k")})
		return err == nil
	})
}
