//go:build simulation

package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/testkit/simtest"
	"github.com/raftsman/raftsman/internal/testkit/testdns"
	"github.com/raftsman/raftsman/internal/torture"
)

// resolverTimeout is how long a look-up takes when the first name server is down.
const resolverTimeout = 5 * time.Second

// dial looks the host up first while the node has a name server.
func (m *member) dial(ctx context.Context, addr string) (net.Conn, error) {
	if dns := m.dns.Load(); dns != nil {
		ip, _, _ := net.SplitHostPort(addr)
		name := fmt.Sprintf("%s.for-node-%d.test", ip, m.at) // nodes do not share their results
		dns.Set(name, ip)
		if _, err := dial.Lookup(ctx, name+"."); err != nil {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
		}
	}
	conn, err := m.c.net.Dial(ctx, m.at, addr)
	if err != nil {
		return nil, err
	}
	return m.peerSeam(conn), nil
}

// slowResolver also breaks connections, so that the nodes have to resolve names.
func (c *cluster) slowResolver(delay time.Duration, scope torture.Scope) harm {
	return func(victim torture.Node, _ *rand.Rand) (func() error, error) {
		if !simtest.Active() { // the process's table of names would outlive a synctest bubble
			return nil, torture.ErrNotNow
		}
		dns, restore := testdns.Install()
		dns.Delay(delay)
		ends := []func(){restore}
		for _, m := range c.nodes {
			if scope == torture.AllNodes || m == victim {
				m.dns.Store(dns)
				c.breaks(routes(m.at, slices.Concat(c.hosts(), etcdHosts)...))
				ends = append(ends, func() { m.dns.Store(nil) })
			}
		}
		return endedBy(ends...)
	}
}
