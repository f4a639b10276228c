package etcdmember

import (
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

func TestDeniedMemberMakesNoQuorum(t *testing.T) {
	t.Parallel()
	dir := enroll.DirOf(t.TempDir())
	own, err := enroll.Open(t.Context(), enroll.Options{Dir: dir, Cluster: "test", Node: 1, Bootstrap: true, Logger: slog.New(slog.DiscardHandler)})
	expect.NoError(t, err)
	var denied atomic.Bool // by the first member; all share a certificate
	nodes := prepared(t, 3, func(i int, o *one) {
		o.Secure(&TLS{Keyring: own.Keyring, KeyPair: dir.KeyPair(), CA: dir.Bundle(), Name: pki.EtcdName("test"), Admit: func(*x509.Certificate) error {
			if i == 0 && denied.Load() {
				return errors.New("denied")
			}
			return nil
		}})
	})
	// After a restart, the first member does not know the certificate of the one that is down.
	nodes[1].close(t)
	expect.NoError(t, nodes[0].stop(), nodes[0].reopen())
	a, c := nodes[0].etcd.Server, nodes[2].etcd.Server
	put := func() error {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := c.Put(ctx, &pb.PutRequest{Key: []byte("k")})
		return err
	}
	testwait.For(t, "a quorum of two", put)
	denied.Store(true)
	testwait.True(t, "the quorum to end", func() bool { return a.Lead() == 0 && c.Lead() == 0 && put() != nil })
	denied.Store(false)
	testwait.For(t, "the quorum to return", put)
}
