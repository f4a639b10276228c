package etcdclient

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/freeport"
	"github.com/raftsman/raftsman/internal/testkit/simtest"
	"github.com/raftsman/raftsman/internal/testkit/testdns"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/election"
)

func open(t *testing.T, target Target) *Client {
	t.Helper()
	c, err := Open(t.Context(), Options{Target: target, SessionTTL: election.DefaultTTL, Registerer: prometheus.NewRegistry(), Logger: slog.New(slog.NewTextHandler(t.Output(), nil))})
	expect.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func targetOf(servers []*testetcd.Server) (target Target) {
	for _, s := range servers {
		target.Endpoints = append(target.Endpoints, s.Endpoint())
	}
	return target
}

func put(t *testing.T, c *Client, key string) error {
	ctx, cancel := dial.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	_, err := c.Put(ctx, key, "")
	return err
}

func awaitAllInUse(t *testing.T, c *Client) {
	t.Helper()
	testwait.True(t, "three members in use", func() bool {
		p, used := c.policy.current.Load(), 0
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, m := range p.membersLocked() {
			if m.verdict == passed && m.probation == 0 {
				used++
			}
		}
		return used == 3
	})
	expect.That(len(c.Faults())).Is(t, 0)
}

type breakage func(t *testing.T, bad *testetcd.Server, others []*testetcd.Server) (undo func())

func isolate(_ *testing.T, bad *testetcd.Server, others []*testetcd.Server) func() {
	bad.Isolate(others...)
	return func() { bad.Rejoin(others...) }
}

func freeze(_ *testing.T, bad *testetcd.Server, others []*testetcd.Server) func() {
	bad.Isolate(others...)
	bad.Freeze()
	return func() { bad.Thaw(); bad.Rejoin(others...) }
}

func stall(t *testing.T, bad *testetcd.Server, _ []*testetcd.Server) func() { return bad.Stall(t) }

func TestFailingMember(t *testing.T) {
	f := func(name string, leader bool, user string, fault breakage, why error) {
		t.Run(name, func(t *testing.T) {
			servers := testetcd.StartCluster(t, 3)
			target := targetOf(servers)
			if target.User = user; user != "" {
				servers[0].Protect(t)
			}
			checkLeaves(t, servers, target, leader, fault, why)
		})
	}
	f("isolated follower", false, "", isolate, errNoLeader)
	f("isolated leader with a login", true, "root:secret", isolate, errNoLeader)
	f("frozen leader", true, "", freeze, errSlow)
	f("stalled follower with a login", false, "root:secret", stall, errSlow)
}

func TestOneNameForAllMembers(t *testing.T) {
	dns := testdns.Start(t)
	servers, ips := testetcd.StartCluster(t, 3), []string{"127.0.0.2", "127.0.0.3", "127.0.0.4", "127.0.0.5"} // nothing listens at the last
	ports, err := freeport.Find(1)
	expect.NoError(t, err)
	for i, s := range servers {
		s.Alias(t, fmt.Sprintf("%s:%d", ips[i], ports[0]))
	}
	dns.Set("all.test", ips...)
	checkLeaves(t, servers, Target{Endpoints: []string{fmt.Sprint("http://all.test:", ports[0])}}, false, isolate, errNoLeader)
}

// checkLeaves breaks a member under a lease and watches, and repairs it.
func checkLeaves(t *testing.T, servers []*testetcd.Server, target Target, leader bool, fault breakage, why error) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c := open(t, target)
	session, err := election.NewSession(ctx, c.Client, election.SessionConfig{})
	expect.NoError(t, err)
	defer session.Close(ctx)
	awaitAllInUse(t, c)
	var watches []clientv3.WatchChan
	for i := range servers { // one on each member
		watches = append(watches, c.Watch(metadata.AppendToOutgoingContext(ctx, "stream", fmt.Sprint(i)), "key", clientv3.WithRev(1)))
	}

	bad, others := testetcd.Choose(servers, leader)
	undo := fault(t, bad, others)
	testwait.For(t, "a change that the member misses", func() error { return put(t, c, "other") })
	for range servers {
		_, err := c.Get(ctx, "key")
		expect.NoError(t, err)
	}
	testwait.True(t, "a fault", func() bool { return len(c.Faults()) > 0 })
	faults := c.Faults()
	expect.That(len(faults), faults[0].Why, faults[0].Down).Is(t, 1, why, false)
	if len(target.Endpoints) > 1 {
		expect.That("http://"+faults[0].Member).Is(t, bad.Endpoint())
	}
	for range servers {
		expect.NoError(t, put(t, c, "key"), put(t, open(t, target), "by a command"))
		for i := range watches {
			resp := <-watches[i]
			// etcd can refuse a token that another member has only just issued.
			for strings.Contains(fmt.Sprint(resp.Err()), "invalid auth token") {
				watches[i] = c.Watch(election.OwnStream(ctx, "again"), "key", clientv3.WithRev(1))
				resp = <-watches[i]
			}
			expect.That(len(resp.Events), resp.Err()).Is(t, 1, nil)
		}
	}
	undo()
	awaitAllInUse(t, c)
	expect.NoError(t, session.Err())
}

func TestNoMemberWorks(t *testing.T) {
	servers := testetcd.StartCluster(t, 3)
	c := open(t, targetOf(servers))
	servers[0].Isolate(servers[1:]...)
	testwait.True(t, "a fault", func() bool { return len(c.Faults()) == 1 })
	servers[1].Isolate(servers[2])
	testwait.True(t, "no member to be blamed", func() bool { return len(c.Faults()) == 0 })
	asked := make(map[uint64]bool)
	for range servers {
		resp, err := c.Get(t.Context(), "key", clientv3.WithSerializable())
		expect.NoError(t, err)
		asked[resp.Header.MemberId] = true
	}
	expect.That(len(asked)).Is(t, 3)

	servers[1].Cut()
	servers[0].Rejoin(servers[2])
	testwait.True(t, "a member to be down", func() bool { f := c.Faults(); return len(f) == 1 && f[0].Down })
	expect.NoError(t, put(t, c, "key"))
}

func TestWritesAreNotRepeated(t *testing.T) {
	read, write := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: new(pb.RangeRequest)}}, &pb.RequestOp{Request: new(pb.RequestOp_RequestPut)}
	expect.That(repeatable(&pb.TxnRequest{Success: []*pb.RequestOp{read}})).Is(t, true)
	expect.That(repeatable(&pb.TxnRequest{Success: []*pb.RequestOp{read, write}})).Is(t, false)
	expect.That(repeatable(&pb.TxnRequest{Failure: []*pb.RequestOp{write}})).Is(t, false)
	expect.That(repeatable(new(pb.PutRequest)), repeatable(&pb.LeaseGrantRequest{ID: 1})).Is(t, false, false)
}

func TestSlowDNS(t *testing.T) {
	dns, etcd := testdns.Start(t), testetcd.Start(t)
	dns.Set("slow.test", "127.0.0.1")
	dns.Delay(5 * time.Second)
	named := func(name string) *Client {
		return open(t, Target{Endpoints: []string{strings.Replace(etcd.Endpoint(), "127.0.0.1", name, 1)}})
	}
	c := named("slow.test")
	expect.NoError(t, put(t, c, "key"))
	etcd.Stop()
	etcd.Restart(t)
	expect.NoError(t, put(t, c, "key"))

	if err := put(t, named("missing.test"), "key"); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "DNS lookup missing.test") {
		t.Errorf("an unknown name: %v", err)
	}
}

func readOnlyEtcd() *grpc.Server {
	server := grpc.NewServer()
	pb.RegisterKVServer(server, new(oldEtcd))
	return server
}

func get(t *testing.T, target Target) error {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	_, err := open(t, target).Get(ctx, "key")
	return err
}

// The certificate of httptest is for example.com and 127.0.0.1.
func TestTLSVerifiesTheName(t *testing.T) {
	server, dns := httptest.NewUnstartedServer(readOnlyEtcd()), testdns.Start(t)
	server.EnableHTTP2 = true
	server.StartTLS()
	t.Cleanup(server.Close)
	ca := filepath.Join(t.TempDir(), "ca.pem")
	expect.NoError(t, os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	for name, want := range map[string]error{"example.com": nil, "other.test": context.DeadlineExceeded} {
		dns.Set(name, "127.0.0.1")
		expect.That(get(t, Target{Endpoints: []string{strings.Replace(server.URL, "127.0.0.1", name, 1)}, CACert: ca})).Is(t, want)
	}
}

func TestEndpointsWithoutDNS(t *testing.T) {
	simtest.RealTime()
	socket, server := filepath.Join(t.TempDir(), "s"), readOnlyEtcd()
	ln, err := net.Listen("unix", socket)
	expect.NoError(t, err)
	go func() { _ = server.Serve(ln) }()
	defer server.Stop()
	expect.NoError(t, get(t, Target{Endpoints: []string{"unix://" + socket}}))
	expect.NoError(t, get(t, Target{Endpoints: []string{"http://only-the-dialer.test:1"}, Dial: func(context.Context, string) (net.Conn, error) { return net.Dial("unix", socket) }}))
}
