package kafka

import (
	"math"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/limits/fair"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// sendFrom sends a request with a client id, and does not wait for the server to take it.
func (c *rawClient) sendFrom(clientID string, req kmsg.Request, version int16) {
	req.SetVersion(version)
	frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, req, 1)
	go c.nc.Write(frame) // it ends with the connection
}

func TestSlowSendersStopNobody(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Limits.MaxRequestMemory, o.Limits.ContendedTimeout = 16<<20, time.Hour })
	r.back.mustCreate("t", 1)
	for range 40 {
		r.announce("slow", 1<<20, 600<<10)
	}
	testwait.True(t, "the pool is full", func() bool { return r.srv.requests.Stats().Waiting >= 20 })
	c := r.dial()
	for _, size := range []int{20_000, 1_000_000, 300_000} {
		resp := ask[*kmsg.ProduceResponse](c, produceReq("t", [16]byte{}, 0, -1, testBatch(size)), 9)
		wantCode(t, "produce", resp.Topics[0].Partitions[0].ErrorCode, nil)
	}
}

func TestLeakedConnectionGivesWay(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Limits.MaxConnections = 10 })
	var leaked []*rawClient
	for range 10 {
		c := r.dial()
		c.sendFrom("leaky", kmsg.NewPtrApiVersionsRequest(), 0)
		c.frame()
		leaked = append(leaked, c)
	}
	ask[*kmsg.MetadataResponse](r.dial(), kmsg.NewPtrMetadataRequest(), 9)
	leaked[0].closed()
	more := r.dial()
	more.sendFrom("leaky", kmsg.NewPtrApiVersionsRequest(), 0)
	more.closed()
	if stats := r.srv.connections.Stats(); stats.Evictions != 1 {
		t.Errorf("%+v", stats)
	}
}

func TestLongPollGivesWay(t *testing.T) {
	r := newRig(t, func(o *Options) { o.Limits.ContendedTimeout = time.Millisecond })
	r.back.mustCreate("t", 1)
	req := fetchReq("t", [16]byte{}, 0, 0)
	req.MaxWaitMillis, req.Rack = math.MaxInt32, string(make([]byte, 2*freeRequest-1))
	c := parkedFetch(t, r, req)
	needy := r.srv.requests.Hold(r.srv.opts.Clients.Join(fair.Identity{User: "User:other"}, nil).Client, nil)
	defer needy.Release()
	testwait.True(t, "it gives way", func() bool { return needy.Displace(1) })
	c.receive(req, 1)
	ask[*kmsg.MetadataResponse](c, kmsg.NewPtrMetadataRequest(), 9)
}

func TestConnectionsPerHost(t *testing.T) {
	r := newRig(t, func(o *Options) {
		o.MaxPerHost = func(netip.Addr) int { return 1 }
		o.Limits.LoginTimeout = 5 * time.Second
	})
	first := r.dial()
	ask[*kmsg.ApiVersionsResponse](first, kmsg.NewPtrApiVersionsRequest(), 0)
	r.refused()
	r.dial().closed() // without a request

	forwarded := &kmsg.ApiVersionsRequest{ClientSoftwareName: "app", ClientSoftwareVersion: "1"}
	tagged.ClientHost.Set(forwarded, netip.MustParseAddr("192.0.2.7"))
	link := r.dial()
	link.sendFrom("behind", forwarded, 3)
	link.frame()
	isListed := slices.ContainsFunc(r.srv.opts.Clients.Clients(), func(c *fair.Client) bool {
		return c.String() == `client id "behind" at 192.0.2.7` && c.Software() == "app/1"
	})
	if !isListed {
		t.Error("the gateway's client is not listed")
	}

	first.nc.Close()
	testwait.True(t, "only the gateway is left", func() bool { return len(r.srv.open()) == 1 })
	ask[*kmsg.ApiVersionsResponse](r.dial(), kmsg.NewPtrApiVersionsRequest(), 0)
}
