package etcdclient

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/raftsman/raftsman/internal/base/pace"
)

const (
	minProbeEvery, maxProbeEvery = 500 * time.Millisecond, 2 * time.Second
	// roundTimeout ends a round in which no member passes.
	roundTimeout = 3 * time.Second
	// When the first member has passed, the others get as long again, plus maxLag.
	maxLag = time.Second
	// probeRetry is the pause after an error, such as all members return during an election.
	probeRetry = 250 * time.Millisecond
	// probation is how many probes in a row a member must pass after a failure.
	probation = 3
	// restAfter ends the probes of an unused client. Nothing renews its token, and etcd logs each use of an expired one.
	restAfter = time.Minute
)

var (
	errNoLeader = errors.New("it has no leader")
	errLearner  = errors.New("it is a learner")
	errSlow     = errors.New("it lags behind the other members, or hangs")
)

// probeInterval leaves time to set a member aside and renew a lease elsewhere.
func probeInterval(ttl time.Duration) time.Duration {
	if ttl <= 0 {
		return maxProbeEvery
	}
	return min(max(ttl/5, minProbeEvery), maxProbeEvery)
}

// noteReadable finds a key for the probes. A denied probe passes too, but counts as a failed request in etcd's metrics.
func (p *policy) noteReadable(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	err := invoke(ctx, method, req, reply, cc, opts...)
	if read, ok := req.(*pb.RangeRequest); ok && err == nil {
		p.readable.Store(new(read.Key))
	}
	return err
}

func (p *policy) probeKey() []byte {
	if key := p.readable.Load(); key != nil {
		return *key
	}
	return []byte("health")
}

func (p *pool) probeSoon() {
	select {
	case p.connected <- struct{}{}:
	default:
	}
}

func (p *pool) keepProbing(ctx context.Context) {
	tick := time.NewTicker(p.policy.probeEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-p.connected:
		}
		if probed := p.round(ctx); len(probed) > 0 && ctx.Err() == nil {
			p.judge(probed)
		}
	}
}

// probe is one member's part in a round.
type probe struct {
	member *member
	took   time.Duration // of the last attempt
	err    error
}

// round probes the connected members, including those that connect before the first has passed.
func (p *pool) round(ctx context.Context) (probes []*probe) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	passes := make(chan *probe)
	start := func() {
		for _, m := range p.candidates() {
			if slices.ContainsFunc(probes, func(pr *probe) bool { return pr.member == m }) {
				continue
			}
			pr := &probe{member: m}
			probes = append(probes, pr)
			wg.Go(func() {
				if pr.run(ctx, p.policy.probeKey()); pr.err == nil {
					select {
					case passes <- pr:
					case <-ctx.Done():
					}
				}
			})
		}
	}
	start()
	end, connected := time.After(roundTimeout), p.connected
	for done := 0; done < len(probes); {
		select {
		case <-connected:
			start()
		case pr := <-passes:
			if done++; done == 1 {
				end, connected = time.After(pr.took+maxLag), nil
			}
			p.pass(pr.member)
		case <-end:
			return probes
		case <-ctx.Done():
			return probes
		}
	}
	return probes
}

// candidates returns the members to probe: none if the client has no choice, or is unused.
func (p *pool) candidates() []*member {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := p.membersLocked()
	if len(all) < 2 {
		return nil
	}
	if p.resting = time.Since(p.used) > restAfter && !slices.ContainsFunc(all, func(m *member) bool { return len(m.calls) > 0 }); p.resting {
		for _, m := range all {
			m.verdict = unprobed
		}
		return nil
	}
	return slices.DeleteFunc(all, func(m *member) bool { return !m.ready })
}

// run returns when the member has passed or is a learner, or ctx has ended.
func (pr *probe) run(ctx context.Context, key []byte) {
	for pr.err = errSlow; ctx.Err() == nil; {
		began := time.Now()
		err := pr.member.direct.Invoke(clientv3.WithRequireLeader(ctx), "/etcdserverpb.KV/Range", &pb.RangeRequest{Key: key, CountOnly: true}, new(pb.RangeResponse))
		switch code := status.Code(err); {
		case code == codes.OK, code == codes.PermissionDenied, code == codes.Unauthenticated, code == codes.InvalidArgument: // the last: no user
			pr.took, pr.err = time.Since(began), nil
			return
		case errors.Is(rpctypes.Error(err), rpctypes.ErrNoLeader):
			pr.err = errNoLeader
		case rpctypes.ErrorDesc(err) == rpctypes.ErrorDesc(rpctypes.ErrGRPCNotSupportedForLearner): // its code differs between versions
			pr.err = errLearner
			return
		case ctx.Err() == nil && !errors.Is(rpctypes.Error(err), rpctypes.ErrTimeout):
			pr.err = fmt.Errorf("it refuses reads: %s", status.Convert(err).Message())
		}
		_ = pace.Sleep(ctx, probeRetry) // the loop looks at ctx
	}
}

func (p *pool) pass(m *member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !m.ready {
		return
	}
	if m.probation == 1 {
		p.policy.log.Info("an etcd member works again", "member", m.name)
	}
	if m.probation = max(m.probation-1, 0); m.probation == 0 {
		m.fault = fault{}
	}
	if m.verdict != passed {
		m.verdict = passed
		p.publishLocked()
	}
}

// judge sets aside the members that have not passed, if another has.
func (p *pool) judge(probes []*probe) {
	p.mu.Lock()
	defer p.mu.Unlock()
	works := slices.ContainsFunc(probes, func(pr *probe) bool { return pr.err == nil && pr.member.verdict == passed })
	for _, pr := range probes {
		m := pr.member
		if pr.err == nil || !m.ready {
			continue
		}
		if m.verdict = failed; errors.Is(pr.err, errLearner) {
			m.fault = fault{} // it is not meant to serve
		} else if works {
			if m.probation == 0 {
				p.policy.log.Warn("an etcd member is failing; using the others", "member", m.name, "because", pr.err, "do", "check its log, its disk and its links to the other members")
			}
			m.probation = probation
			m.fault.note(pr.err)
			m.moveCalls()
		}
		p.publishLocked()
	}
}
