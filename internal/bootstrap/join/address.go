package join

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"

	"golang.org/x/net/http/httpproxy"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/bootstrap/discovery"
	"github.com/raftsman/raftsman/internal/etcd/etcdmember"
)

// host is the address of this machine that the others see.
func (s *Session) host(ctx context.Context) (string, error) {
	record, known := s.member.Record()
	chosen := s.opts.Host
	if s.opts.Seeded && chosen != "" {
		return chosen, nil
	}
	if record.HostName != "" && record.HostName == s.opts.Name && !slices.Contains(s.resolved, record.Host) {
		if addr := ownAddress(s.resolved); addr != "" {
			return addr, nil
		}
	}
	if s.opts.Via != "" {
		if chosen != "" && (!known || record.Host == chosen) && (!local(chosen) || local(hostOf(s.opts.Via))) {
			return chosen, nil
		}
		from, err := routeTo(s.opts.Via)
		if err == nil {
			return from, nil
		}
		if !known || isOwn(record.Host) {
			return "", fmt.Errorf("--join %s: %w", s.opts.Via, err)
		}
	}
	if known && !s.opts.Discover && isOwn(record.Host) {
		return record.Host, nil
	}
	if known && !s.opts.Discover && chosen == "" {
		return s.newAddress(ctx, record)
	}
	if !s.opts.Discover && chosen != "" {
		return chosen, nil
	}
	place, err := discovery.AwaitPlace(ctx, s.discovery())
	if err != nil {
		if !s.opts.Discover {
			return "", fmt.Errorf("choose this node's address with --peer-addr: %w", err)
		}
		return "", fmt.Errorf("--discover: %w", err)
	}
	return place.Addr.Addr().String(), nil
}

// newAddress replaces a recorded address that the machine has lost. Its interface may only be late,
// so a node stays in its subnet unless its name says otherwise: another network may be public.
func (s *Session) newAddress(ctx context.Context, record etcdmember.Record) (string, error) {
	if addr := ownAddress(s.resolved); addr != "" {
		return addr, nil
	}
	place, err := discovery.AwaitPlace(ctx, s.discovery())
	if err != nil {
		return "", err
	}
	if !place.Addr.Contains(s.addr) {
		return "", fmt.Errorf("this machine has left the subnet of %s: choose its new address with --peer-addr", record.Host)
	}
	return place.Addr.Addr().String(), nil
}

// ownAddress returns the first of addrs that is this machine's and not loopback, or "".
func ownAddress(addrs []string) string {
	for _, addr := range addrs {
		if !local(addr) && isOwn(addr) {
			return addr
		}
	}
	return ""
}

// routeTo returns the address from which this machine reaches addr. It sends nothing.
func routeTo(addr string) (string, error) {
	conn, err := net.Dial("udp", addr)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap().String(), nil
}

// memberName returns the host name for the etcd member's URLs, or "". A name is adopted only if it
// leads straight to this machine, since a proxy may not forward etcd's ports. It then stays, also
// while DNS still has an old address. With seeds, a new member takes its name unchecked.
func (s *Session) memberName(record etcdmember.Record) string {
	name, remedy := s.opts.Name, ""
	leadsHere := slices.Contains(s.resolved, s.listenOn)
	if s.opts.Seeded { // Debian maps its own name to loopback
		leadsHere = leadsHere || record.Member == "" || slices.ContainsFunc(s.resolved, local)
	}
	switch {
	case name == "" || name == record.HostName:
		return name
	case !leadsHere:
		remedy = "make the name resolve to that address, also in /etc/hosts, and restart the node"
	case proxied(name):
		remedy = "add the nodes' names to NO_PROXY on every node, and restart them"
	default:
		return name
	}
	s.opts.Logger.Warn("an embedded etcd will know this node by its address, not by its name", "name", name, "address", s.listenOn, "resolved", s.resolved, "do", remedy)
	return ""
}

// proxied reports whether etcd would reach a host through a proxy from the environment.
func proxied(host string) bool {
	return slices.ContainsFunc([]string{"http", "https"}, func(scheme string) bool {
		proxy, err := httpproxy.FromEnvironment().ProxyFunc()(&url.URL{Scheme: scheme, Host: host})
		return proxy != nil || err != nil
	})
}

func (s *Session) lookUpName(ctx context.Context) []string {
	if s.opts.Name == "" {
		return nil
	}
	addrs, err := dial.Lookup(ctx, s.opts.Name)
	if err != nil {
		s.opts.Logger.Warn("cannot resolve the name in --peer-advertise", "err", err)
	}
	return addrs
}

// isOwn reports whether this machine has an address.
func isOwn(host string) bool {
	conn, err := net.ListenPacket("udp", net.JoinHostPort(host, "0"))
	if err == nil {
		conn.Close()
	}
	return err == nil
}
