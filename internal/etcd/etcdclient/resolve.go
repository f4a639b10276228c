package etcdclient

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"google.golang.org/grpc/resolver"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/pace"
)

// A name is looked up every resolveEvery, and every resolveSoon while one of its members has a fault.
const resolveEvery, resolveSoon = 30 * time.Second, time.Second

func (p *pool) openLocked(addr resolver.Address) *endpoint {
	ctx, stop := context.WithCancel(p.life)
	e := &endpoint{addr: addr, stop: stop}
	if p.policy.keepNames || !dial.IsName(addr.Addr) {
		p.connectLocked(e, addr.Addr)
		return e
	}
	p.wg.Go(func() {
		var last time.Time
		for ctx.Err() == nil {
			if time.Since(last) >= resolveEvery || !p.works(e) {
				p.resolve(ctx, e)
				last = time.Now()
			}
			_ = pace.Sleep(ctx, resolveSoon) // the loop looks at ctx
		}
	})
	return e
}

// works ignores addresses that never worked beside one that does, such as the IPv6 address of localhost.
func (p *pool) works(e *endpoint) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(e.members, isReady) && !slices.ContainsFunc(e.members, func(m *member) bool { return m.wasReady && m.fault.err != nil })
}

// resolve gives an endpoint a member for each address of its name. If DNS fails, the members stay.
func (p *pool) resolve(ctx context.Context, e *endpoint) {
	host, port, _ := net.SplitHostPort(e.addr.Addr)
	ips, err := dial.Lookup(ctx, host)
	p.mu.Lock()
	defer p.mu.Unlock()
	if ctx.Err() != nil {
		return
	}
	defer p.publishLocked()
	if err != nil {
		if e.lookup.note(err) {
			p.policy.log.Warn("cannot look up an etcd endpoint in DNS", "endpoint", e.addr.Addr, "err", err, "do", "check the name and the name servers")
		}
		return
	}
	e.lookup = fault{}
	listed := make(map[string]bool)
	for _, ip := range ips {
		addr := net.JoinHostPort(ip, port)
		if listed[addr] = true; !slices.ContainsFunc(e.members, func(m *member) bool { return m.addr == addr }) {
			p.connectLocked(e, addr)
		}
	}
	// A member that DNS no longer lists stays until a listed one can replace it.
	rank := 0
	for _, m := range e.members {
		if listed[m.addr] {
			rank = max(rank, m.rank())
		}
	}
	e.members = slices.DeleteFunc(e.members, func(m *member) bool {
		gone := !listed[m.addr] && m.rank() <= rank
		if gone {
			m.close()
		}
		return gone
	})
}

// unresolvedLocked returns an error if DNS may be the reason why no member is connected.
func (p *pool) unresolvedLocked() error {
	for _, e := range p.endpoints {
		if e.lookup.err != nil {
			return e.lookup.err
		}
		if len(e.members) == 0 {
			return fmt.Errorf("DNS has not resolved %s yet", e.addr.Addr)
		}
	}
	return nil
}
