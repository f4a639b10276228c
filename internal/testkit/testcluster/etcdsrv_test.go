package testcluster

import (
	"context"
	"net"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// TestStartWithoutDNS: a node that finds etcd by its SRV records starts while DNS is
// away, with the endpoints that it found last, and takes up others when DNS is back.
// It replaces the process's resolver, so it does not run in parallel.
func TestStartWithoutDNS(t *testing.T) {
	long(t)
	dns := startDNS(t)
	var relays []*Relay
	c := Start(t, 1, func(cfg *node.Config) {
		if len(relays) == 0 {
			relays = append(relays, relayTo(t, cfg.Etcd.Endpoints[0]), relayTo(t, cfg.Etcd.Endpoints[0]))
			dns.names(t, relays[0])
		}
		cfg.Etcd.Endpoints, cfg.Etcd.DiscoverySRV = nil, "raftsman.test"
	})
	c.Stop(1)
	dns.port.Store(0)
	c.Restart(1)
	relays[0].Close()
	dns.names(t, relays[1])
	testwait.True(t, "the node to reach etcd where DNS says that it is now", c.Member(1).Node.Registered)
}

func relayTo(t *testing.T, endpoint string) *Relay {
	t.Helper()
	u, err := url.Parse(endpoint)
	if err != nil {
		t.Fatal(err)
	}
	r, err := NewRelay(u.Host)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return r
}

const etcdName = "etcd.raftsman.test."

// dnsServer names one etcd on this host by SRV records, or fails while port is 0.
type dnsServer struct{ port atomic.Int32 }

func (d *dnsServer) names(t *testing.T, r *Relay) {
	t.Helper()
	_, port, err := net.SplitHostPort(r.Addr())
	if err != nil {
		t.Fatal(err)
	}
	number, err := strconv.Atoi(port)
	if err != nil {
		t.Fatal(err)
	}
	d.port.Store(int32(number))
}

// startDNS has this process ask a server of its own until the test's end.
func startDNS(t *testing.T) *dnsServer {
	t.Helper()
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	before := net.DefaultResolver
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "udp", conn.LocalAddr().String())
	}}
	d, done := &dnsServer{}, make(chan struct{})
	t.Cleanup(func() {
		net.DefaultResolver = before
		conn.Close()
		<-done
	})
	go func() {
		defer close(done)
		buf := make([]byte, 1500)
		for {
			n, from, err := conn.ReadFrom(buf)
			if err != nil {
				return
			}
			var m dnsmessage.Message
			if m.Unpack(buf[:n]) != nil || len(m.Questions) != 1 {
				continue
			}
			if reply, err := d.answer(m.ID, m.Questions[0]); err == nil {
				_, _ = conn.WriteTo(reply, from)
			}
		}
	}()
	return d
}

func (d *dnsServer) answer(id uint16, q dnsmessage.Question) ([]byte, error) {
	m := dnsmessage.Message{Header: dnsmessage.Header{ID: id, Response: true, Authoritative: true}, Questions: []dnsmessage.Question{q}}
	port := d.port.Load()
	switch {
	case port == 0:
		m.RCode = dnsmessage.RCodeServerFailure
	case q.Type == dnsmessage.TypeA && q.Name.String() == etcdName:
		m.Answers = []dnsmessage.Resource{{
			Header: dnsmessage.ResourceHeader{Name: q.Name, Type: q.Type, Class: q.Class, TTL: 1},
			Body:   &dnsmessage.AResource{A: [4]byte{127, 0, 0, 1}},
		}}
	case q.Type != dnsmessage.TypeSRV || !strings.HasPrefix(q.Name.String(), "_etcd-client._tcp."):
		m.RCode = dnsmessage.RCodeNameError
	default:
		m.Answers = []dnsmessage.Resource{{
			Header: dnsmessage.ResourceHeader{Name: q.Name, Type: q.Type, Class: q.Class, TTL: 1},
			Body:   &dnsmessage.SRVResource{Port: uint16(port), Target: dnsmessage.MustNewName(etcdName)},
		}}
	}
	return m.Pack()
}
