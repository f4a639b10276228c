package etcdmember

import (
	"context"
	"errors"
	"net"
	"net/url"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/base/pace"
)

// lookupEvery is the least time between two look-ups of a member's name. It equals etcd's dial timeout, so
// slower look-ups follow each other without a gap.
const lookupEvery = 2 * time.Second

// shareLookups lets this node's member reach the others while DNS is slow. etcd allows a connection 2 s,
// look-up included, and takes no dialer. But Go's dialers share a running look-up of the same name, so one
// of etcd's repeated attempts gets the result of a look-up that is kept running here.
func (m *Membership) shareLookups(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	var running sync.Map
	for ctx.Err() == nil {
		for _, addr := range m.peerNames() {
			if _, is := running.LoadOrStore(addr, true); is {
				continue
			}
			wg.Go(func() {
				defer running.Delete(addr)
				for ctx.Err() == nil && slices.Contains(m.peerNames(), addr) {
					began := time.Now()
					lookUpAsDialer(ctx, addr)
					_ = pace.Sleep(ctx, lookupEvery-time.Since(began)) // the loop looks at ctx
				}
			})
		}
		_ = pace.Sleep(ctx, lookupEvery) // the loop looks at ctx
	}
}

// peerNames returns the other members' host names with the port 0, if this node has a member.
func (m *Membership) peerNames() (addrs []string) {
	r, _ := m.Record()
	m.mu.Lock()
	e := m.etcd
	m.mu.Unlock()
	urls := r.Endpoints
	if e != nil {
		for _, one := range e.Server.Cluster().Members() { // with the learners
			urls = append(urls, one.PeerURLs...)
		}
	}
	for _, text := range urls {
		if u, err := url.Parse(text); err == nil && r.Member != "" && dial.IsName(u.Host) && u.Hostname() != r.HostName {
			addrs = append(addrs, net.JoinHostPort(u.Hostname(), "0"))
		}
	}
	return addrs
}

// lookUpAsDialer stops before it connects. The methods of net.Resolver share no look-ups with dialers.
func lookUpAsDialer(ctx context.Context, addr string) {
	d := net.Dialer{Control: func(string, string, syscall.RawConn) error { return errors.ErrUnsupported }}
	if conn, err := d.DialContext(ctx, "tcp", addr); err == nil {
		conn.Close()
	}
}
