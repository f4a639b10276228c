package etcdmember

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/bootstrap/enroll"
	"github.com/raftsman/raftsman/internal/security/pki"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testdns"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/election"
)

func (o *one) ready() bool {
	ready, _, _ := o.State()
	return ready
}

// prepared makes a cluster whose members were passed to prepare before their start.
func prepared(t *testing.T, n int, prepare func(i int, o *one)) (nodes []*one) {
	for i := range n {
		o := newOne(t, t.TempDir())
		if prepare(i, o); i == 0 {
			expect.NoError(t, o.Make(t.Context()), o.Membership.Open())
			o.run(t)
		} else {
			o.join(t, nodes[0])
		}
		nodes = append(nodes, o)
	}
	testwait.Within(10*time.Minute).True(t, "all members to know each other", func() bool {
		return !slices.ContainsFunc(nodes, func(o *one) bool { r, _ := o.Record(); return !o.ready() || len(r.Endpoints) < n })
	})
	return nodes
}

// keepsLease requires a session to outlast its TTL twice after a fault has begun.
func keepsLease(t *testing.T, o *one, fault func()) {
	t.Helper()
	cli, err := o.client()
	expect.NoError(t, err)
	defer cli.Close()
	s, err := election.NewSession(t.Context(), cli, election.SessionConfig{})
	expect.NoError(t, err)
	defer s.Close(t.Context())
	fault()
	before := s.Deadline()
	testwait.Within(time.Minute).True(t, "renewals", func() bool { return s.Deadline().Sub(before) > 2*s.TTL() || !s.Valid() })
	expect.NoError(t, s.Err())
}

func TestStalledLeaderStepsDown(t *testing.T) {
	t.Parallel()
	nodes := prepared(t, 3, func(int, *one) {})
	i := slices.IndexFunc(nodes, func(o *one) bool { return o.etcd.Server.Leader() == o.etcd.Server.MemberID() })
	leader, follower := nodes[i], nodes[(i+1)%3]
	keepsLease(t, leader, func() {
		tx := leader.etcd.Server.Backend().BatchTx()
		tx.LockOutsideApply()
		t.Cleanup(tx.Unlock)
		_, err := follower.etcd.Server.Put(t.Context(), &etcdserverpb.PutRequest{Key: []byte("key")})
		expect.NoError(t, err)
	})
	expect.That(leader.ready(), follower.ready()).Is(t, false, true)
}

func TestMembersWithSlowDNS(t *testing.T) {
	dns := testdns.Start(t)
	dns.Delay(5 * time.Second)
	nodes := prepared(t, 3, func(i int, o *one) {
		name := fmt.Sprintf("vm%d.test", i)
		dns.Set(name, "127.0.0.1")
		o.Listen("127.0.0.1", name)
	})
	last := nodes[2]
	last.close(t)
	last.open(t)
	last.Listen("127.0.0.1", "vm2.test")
	expect.NoError(t, last.Restart(t.Context()))
	last.run(t)
	testwait.True(t, "the member to return", last.ready)
	keepsLease(t, last, func() {})
}

func TestPeerPortObeysAdmit(t *testing.T) {
	t.Parallel()
	dir := enroll.DirOf(t.TempDir())
	own, err := enroll.Open(t.Context(), enroll.Options{Dir: dir, Cluster: "test", Node: 1, Bootstrap: true, Logger: slog.New(slog.DiscardHandler)})
	expect.NoError(t, err)
	var denied atomic.Bool // by the first member; all share a certificate
	nodes := prepared(t, 2, func(i int, o *one) {
		o.Secure(&TLS{Keyring: own.Keyring, KeyPair: dir.KeyPair(), CA: dir.Bundle(), Name: pki.EtcdName("test"), Admit: func(*x509.Certificate) error {
			if i == 0 && denied.Load() {
				return errors.New("denied")
			}
			return nil
		}})
	})
	a, b := nodes[0].etcd.Server, nodes[1].etcd.Server
	client := http.Client{Transport: dial.HTTP(nodes[1].tls.dial(nil)), Timeout: time.Minute}
	defer client.CloseIdleConnections()
	get := func(path string, from fmt.Stringer, want int) io.Reader {
		t.Helper()
		req, err := http.NewRequest(http.MethodGet, "http://"+nodes[0].peerURL().Host+path, nil) // the dialer adds TLS
		expect.NoError(t, err)
		req.Header = http.Header{
			"X-Server-From": {from.String()}, "X-Raft-To": {a.MemberID().String()}, "X-Etcd-Cluster-Id": {a.Cluster().ID().String()},
			"X-Server-Version": {version.Version}, "X-Min-Cluster-Version": {version.MinClusterVersion},
		}
		resp, err := client.Do(req)
		expect.NoError(t, err)
		t.Cleanup(func() { resp.Body.Close() })
		expect.That(resp.StatusCode).Is(t, want)
		return resp.Body
	}
	anonymous := dial.HTTP(dial.TCP(0))
	anonymous.TLSClientConfig = &tls.Config{InsecureSkipVerify: true}
	if resp, err := (&http.Client{Transport: anonymous}).Get(nodes[0].peerURLText() + "/members"); err == nil {
		resp.Body.Close()
		t.Error("a peer without a certificate was served")
	}
	// The test takes the stream of a learner that never starts.
	learner := membership.NewMemberAsLearner("", types.MustNewURLs([]string{newOne(t, t.TempDir()).peerURLText()}), "", nil)
	testwait.For(t, "a learner", func() error { _, err := a.AddMember(t.Context(), *learner); return err })
	stream := get("/raft/stream/message/"+learner.ID.String(), learner.ID, http.StatusOK)

	denied.Store(true)
	_, err = io.Copy(io.Discard, stream)
	expect.That(err).Is(t, io.ErrUnexpectedEOF)
	get("/members", b.MemberID(), http.StatusUnauthorized)

	testwait.For(t, "the removal", func() error { _, err := a.RemoveMember(t.Context(), uint64(b.MemberID())); return err })
	get("/members", b.MemberID(), http.StatusGone)
	if nodes[1].stop = nil; nodes[1].wait() == nil {
		t.Error("the removed member has ended without an error")
	}
	denied.Store(false)
	get("/members", learner.ID, http.StatusOK)
}

// failingListener returns its errors in turn.
type failingListener struct {
	net.Listener
	errs []error
}

func (l *failingListener) Accept() (_ net.Conn, err error) {
	err, l.errs = l.errs[0], l.errs[1:]
	return nil, err
}

func (*failingListener) Close() error { return nil }

func TestPeerPortOutlastsLackOfDescriptors(t *testing.T) {
	ln := &failingListener{errs: []error{syscall.EMFILE, io.EOF}}
	expect.That(http.Serve(peerListener{Listener: ln}, nil)).Is(t, io.EOF)
}
