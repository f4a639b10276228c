package proxy_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/raftsman/raftsman/internal/kafka"
	"github.com/raftsman/raftsman/internal/kafka/proxy"
	"github.com/raftsman/raftsman/internal/testkit/testcluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
)

// greet tells the server at an address which broker it is taken for.
func greet(t *testing.T, addr string, cluster *string, node int32) *kmsg.ApiVersionsResponse {
	t.Helper()
	req := &kmsg.ApiVersionsRequest{ClientSoftwareName: "test", ClientSoftwareVersion: "1", ClusterID: cluster, NodeID: node}
	resp, err := req.RequestWith(t.Context(), through(t, addr).SeedBrokers()[0])
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

func wantGreeting(t *testing.T, addr string, cluster *string, node int32, want error) {
	t.Helper()
	if got := kerr.ErrorForCode(greet(t, addr, cluster, node).ErrorCode); !errors.Is(got, want) {
		t.Errorf("%s: %v, want %v", addr, got, want)
	}
}

// A node and a gateway each accept only the ids that their Metadata gives, and pass for Kafka 4.4.
func TestGreetings(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 1, nil)
	cluster := new(c.Member(1).Node.ClusterID())
	front, _ := gateway(t, c, nil)
	for addr, id := range map[string]int32{c.Brokers()[0]: 1, front: proxy.NodeID} {
		wantGreeting(t, addr, cluster, id, nil)
		wantGreeting(t, addr, cluster, 1-id, kerr.RebootstrapRequired)
		wantGreeting(t, addr, new("other"), id, kerr.RebootstrapRequired)
		wantGreeting(t, addr, cluster, -1, kerr.InvalidRequest)
		wantGreeting(t, addr, nil, id, kerr.InvalidRequest)
		if guess := kversion.FromApiVersionsResponse(greet(t, addr, nil, -1)).VersionGuess(); guess != "v4.4" {
			t.Errorf("franz-go takes broker %d for %s", id, guess)
		}
		_, err := kadm.NewClient(through(t, addr)).DescribeDelegationTokens(t.Context())
		if !errors.Is(err, kerr.DelegationTokenRequestNotAllowed) {
			t.Errorf("the tokens of broker %d: %v", id, err)
		}
	}
}

// A gateway that has reached no node confirms only a cluster id that it was given.
func TestGreetingWithoutNodes(t *testing.T) {
	t.Parallel()
	for known, want := range map[string]error{"": kerr.RebootstrapRequired, "ours": nil} {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		run(t, proxy.Options{
			Listeners: []kafka.Listener{{Net: ln}}, ClusterID: known, Logger: testcluster.Logger(t),
			Seeds: func(context.Context) ([]string, error) { return nil, nil },
		})
		wantGreeting(t, ln.Addr().String(), new("ours"), proxy.NodeID, want)
	}
}

// A node's name comes to mean a node of another cluster, while the gateway's old connections still work.
func TestNodeAddressLeadsToAnotherCluster(t *testing.T) {
	t.Parallel()
	ours, other := testcluster.Start(t, 1, nil), testcluster.Start(t, 1, nil)
	for _, c := range []*testcluster.Cluster{ours, other} {
		if err := through(t, c.Brokers()[0]).ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	var moved atomic.Bool
	var strays atomic.Int32
	front, _ := gateway(t, ours, func(o *proxy.Options) {
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if moved.Load() {
				strays.Add(1)
				addr = other.Brokers()[0]
			}
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
	})
	byName := kgo.MaxVersions(kversion.V3_0_0()) // a topic id would be unknown there
	producer := through(t, front, byName, kgo.DisableIdempotentWrite())
	if _, err := kadm.NewClient(producer).ListEndOffsets(t.Context(), "t"); err != nil {
		t.Fatal(err)
	}

	moved.Store(true)
	written := make(chan error, 1)
	producer.Produce(t.Context(), &kgo.Record{Topic: "t"}, func(_ *kgo.Record, err error) { written <- err })
	testwait.True(t, "the gateway to try the other cluster", func() bool { return strays.Load() >= 3 || len(written) > 0 })
	moved.Store(false)
	if err := <-written; err != nil {
		t.Fatal(err)
	}
	for c, want := range map[*testcluster.Cluster]int64{ours: 2, other: 1} {
		ends, err := kadm.NewClient(through(t, c.Brokers()[0])).ListEndOffsets(t.Context(), "t")
		if err != nil {
			t.Fatal(err)
		}
		var records int64
		ends.Each(func(end kadm.ListedOffset) { records += end.Offset })
		if records != want {
			t.Errorf("a cluster has %d records, want %d", records, want)
		}
	}
}
