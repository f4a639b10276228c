package etcdclient

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/resolver"

	"github.com/raftsman/raftsman/internal/testkit/expect"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// countingEtcd counts the reads of "mine", and responds to all with err.
type countingEtcd struct {
	pb.UnimplementedKVServer
	reads atomic.Int64
	err   error
}

func (e *countingEtcd) Range(_ context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	if string(r.Key) == "mine" {
		e.reads.Add(1)
	}
	return new(pb.RangeResponse), e.err
}

func (e *countingEtcd) serve(t *testing.T) (addr string) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	expect.NoError(t, err)
	server := grpc.NewServer()
	pb.RegisterKVServer(server, e)
	go func() { _ = server.Serve(ln) }()
	t.Cleanup(server.Stop)
	return ln.Addr().String()
}

func TestProbesUseReadableKeyAndSpareLearner(t *testing.T) {
	voter, learner := new(countingEtcd), &countingEtcd{err: rpctypes.ErrGRPCNotSupportedForLearner}
	c := open(t, Target{Endpoints: []string{learner.serve(t), voter.serve(t)}})
	testwait.For(t, "a read", func() error { _, err := c.Get(t.Context(), "mine"); return err })
	testwait.True(t, "enough probes for a report", func() bool { return voter.reads.Load() > 6 })
	expect.That(len(c.Faults())).Is(t, 0)
}

func TestUnusedClientRests(t *testing.T) {
	servers := testetcd.StartCluster(t, 3)
	c := open(t, targetOf(servers))
	awaitAllInUse(t, c)
	p := c.policy.current.Load()
	testwait.Within(2*restAfter).True(t, "the probes to end", func() bool { return len(p.candidates()) == 0 })
	bad, others := testetcd.Choose(servers, false)
	bad.Isolate(others...)
	for range servers {
		expect.NoError(t, put(t, c, "key"))
	}
}

// The pool is built by hand, because a process reads HTTPS_PROXY only once.
func TestFaultsBehindProxy(t *testing.T) {
	given := []string{new(countingEtcd).serve(t), new(countingEtcd).serve(t)}
	c, p := &Client{Client: open(t, Target{Endpoints: given}).Client, policy: new(policy)}, new(pool)
	lasting := func(err error) fault { return fault{err: err, last: time.Now()} }
	for i, m := range []*member{{ready: true, verdict: passed}, {ready: true, wasReady: true, fault: lasting(errNoLeader)}} {
		p.endpoints = append(p.endpoints,
			&endpoint{index: i, addr: resolver.Address{Addr: "127.0.0.1:3128"}, members: []*member{m}},
			&endpoint{index: i, addr: resolver.Address{Addr: "[::1]:3128"}, members: []*member{{fault: lasting(net.ErrClosed)}}})
	}
	c.policy.current.Store(p)
	expect.That(c.Faults()).Is(t, []Fault{{Member: given[1], Why: errNoLeader}})
}
