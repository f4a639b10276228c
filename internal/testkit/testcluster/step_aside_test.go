package testcluster

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/internal/cli"
	"github.com/raftsman/raftsman/internal/client/adminclient"
	"github.com/raftsman/raftsman/internal/httpapi/rpc"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func (o *operated) awaitReadyz(id int32, want int) {
	o.t.Helper()
	testwait.True(o.t, fmt.Sprintf("/readyz of node %d to return %d", id, want), func() bool {
		status, _ := o.probe(o.t, id, "/readyz")
		return status == want
	})
}

// stayReady checks the nodes for longer than any of them takes to find itself cut off.
func (o *operated) stayReady(ids ...int32) {
	o.t.Helper()
	for range 15 {
		pass(o.t, time.Second)
		for _, id := range ids {
			o.run(id, "healthcheck", 0)
		}
	}
}

// dismisses reports whether a node closes a connection after it has described a topic on it.
func (o *operated) dismisses(id int32, topic string) bool {
	o.t.Helper()
	return o.closesAfter(id, &kmsg.MetadataRequest{Version: 4, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}})
}

func (o *operated) closesAfter(id int32, req kmsg.Request) bool {
	o.t.Helper()
	conn, err := net.Dial("tcp", o.Kafka[id-1])
	mustSucceed(o.t, err)
	defer conn.Close()
	_, err = conn.Write(new(kmsg.RequestFormatter).AppendRequest(nil, req, 1))
	mustSucceed(o.t, err)
	mustSucceed(o.t, conn.SetReadDeadline(time.Now().Add(5*time.Second)))
	response, err := io.ReadAll(conn)
	if len(response) == 0 {
		o.t.Fatalf("no response: %v", err)
	}
	return err == nil
}

func TestCutOffNodeSendsClientsAway(t *testing.T) {
	t.Parallel()
	var etcd *Relay
	o := startOperated(t, 3, ShortLease, func(cfg *node.Config) {
		if cfg.NodeID == 3 {
			var err error
			etcd, err = NewRelay(strings.TrimPrefix(cfg.Etcd.Endpoints[0], "http://"))
			mustSucceed(t, err)
			cfg.Etcd.Endpoints, cfg.KafkaGatewayAddr = []string{"http://" + etcd.Addr()}, "127.0.0.1:0"
		}
	})
	t.Cleanup(etcd.Close)
	o.spread(t, "t", 3)
	o.run(1, "topic create single --partitions 3 --replication-factor 1", 0)
	own, admin := -1, o.admin(t)
	testwait.True(t, "a partition that only node 3 has", func() bool { own = slices.Index(o.leaders(admin, "single", 3), 3); return own >= 0 })
	o.Sync()
	etcd.Turn(Held, Held, 0)
	o.Network.Cut(3, 1)
	o.Network.Cut(3, 2)
	o.awaitReadyz(3, http.StatusServiceUnavailable)
	o.awaitFinding(t, 3, "node-cut-off", "node 3")
	o.await(1, "topic create later --replication-factor 2", 0)
	if !o.dismisses(3, "t") || !o.dismisses(3, "later") || o.dismisses(3, "single") || o.dismisses(1, "unknown") {
		t.Error("want only those clients dismissed that node 3 cannot serve")
	}
	if !o.closesAfter(3, &kmsg.DescribeTopicPartitionsRequest{Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: "t"}, {Topic: "later"}}}) ||
		!o.closesAfter(3, &kmsg.DescribeConfigsRequest{Version: 1}) {
		t.Error("an admin client stays with node 3")
	}
	describe := kmsg.DescribeTopicPartitionsRequest{Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: "later"}}}
	if resp, err := describe.RequestWith(t.Context(), o.Client(kgo.SeedBrokers(o.Kafka[2])).SeedBrokers()[0]); err == nil {
		t.Errorf("node 3 judges a topic that it cannot know: %+v", resp)
	}
	create := kmsg.CreateTopicsRequest{TimeoutMillis: 1000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "new", NumPartitions: 1, ReplicationFactor: 1}}}
	created, err := create.RequestWith(t.Context(), o.Client(kgo.SeedBrokers(o.Kafka[2])).SeedBrokers()[0])
	if err != nil || created.Topics[0].ErrorCode != kerr.NotController.Code {
		t.Errorf("got %+v, %v, want NOT_CONTROLLER", created, err)
	}
	produce := func(seed, topic string, partition int32) {
		t.Helper()
		client := o.Client(kgo.SeedBrokers(seed), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RecordDeliveryTimeout(time.Minute))
		defer client.Close()
		mustSucceed(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Partition: partition}).FirstErr())
	}
	produce(o.Kafka[2], "single", int32(own))
	produce(o.Kafka[2], "t", 0)
	for _, command := range []string{
		"topic describe later --brokers " + o.Kafka[2] + "," + o.Kafka[0],
		"topic describe later --brokers " + o.Kafka[0] + "," + o.Kafka[2],
		"partition list --http " + o.HTTP[2] + "," + o.HTTP[0],
	} {
		var out strings.Builder
		if err := cli.Execute(t.Context(), strings.Fields(command), &out, io.Discard, dial.TCP(0)); err != nil || !strings.Contains(out.String(), "later") {
			t.Errorf("%s: %v\n%s", command, err, &out)
		}
	}

	o.Etcd.Stop()
	o.stayReady(1, 2)
	produce(o.Member(3).Node.KafkaGatewayAddr(), "later", 0)
	o.Network.Heal(3, 1)
	o.awaitReadyz(3, http.StatusOK)
	etcd.Turn(Open, Open, 0)
}

func TestCutOffWithEtcd(t *testing.T) {
	t.Parallel()
	o := startOperated(t, 3, ShortLease)
	o.spread(t, "t", 3)
	o.Network.Cut(1, 2)
	o.Network.Cut(1, 3)
	o.Network.Cut(2, 3)
	o.stayReady(1, 2, 3) // none is better off
	o.Network.Heal(1, 2)
	o.awaitReadyz(3, http.StatusServiceUnavailable)
	o.Stop(1)
	o.Stop(2)
	seed := o.Client(kgo.SeedBrokers(o.Kafka[2])).SeedBrokers()[0]
	lists := func(topics ...kmsg.MetadataRequestTopic) int {
		resp, err := (&kmsg.MetadataRequest{Topics: append([]kmsg.MetadataRequestTopic{}, topics...)}).RequestWith(t.Context(), seed)
		mustSucceed(t, err)
		return len(resp.Brokers)
	}
	testwait.True(t, "the registrations to end", func() bool { return lists() == 1 })
	if n := lists(kmsg.MetadataRequestTopic{Topic: new("t")}); n != 3 { // they might only have lost etcd
		t.Errorf("a dismissed client learns of %d nodes, want 3", n)
	}
	o.Network.Heal(1, 3)
	o.Network.Heal(2, 3)
	o.awaitReadyz(3, http.StatusOK)
	if o.stayReady(3); o.dismisses(3, "t") {
		t.Error("the last running node dismisses its clients")
	}
}

func TestNodeThatPeersCannotDialGivesUpLeadership(t *testing.T) {
	t.Parallel()
	var blocked atomic.Value
	o := startOperated(t, 3, ShortLease, func(cfg *node.Config) {
		open := cfg.Dial
		cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if blocked.Load() == addr {
				return nil, errCut
			}
			return open(ctx, addr)
		}
	})
	o.spread(t, "t", 3)
	o.Etcd.Stop()
	blocked.Store(o.Peer[2])
	o.Network.Break(1)
	o.Network.Break(2)
	o.awaitReadyz(3, http.StatusServiceUnavailable)
	testwait.True(t, "node 3 to lead nothing", func() bool { return strings.Contains(o.Member(3).Node.Status(), "leads 0 ") })
	o.write(t, "t", 0, 3, 3)
}

func TestHTTPGatewayUsesMinorityLast(t *testing.T) {
	t.Parallel()
	o := startOperated(t, 3, ShortLease)
	o.Etcd.Stop()
	o.Network.Cut(3, 1)
	o.Network.Cut(3, 2)
	o.awaitReadyz(3, http.StatusServiceUnavailable)
	gateway, err := rpc.NewProxy(rpc.ProxyOptions{Seeds: func(context.Context) ([]string, error) { return o.HTTP, nil }, Logger: o.log})
	mustSucceed(t, err)
	var running sync.WaitGroup
	running.Go(func() { _ = gateway.Run(t.Context()) })
	t.Cleanup(running.Wait)
	inARow := func(minority string) func() bool {
		return func() bool {
			for range 6 {
				w := httptest.NewRecorder()
				gateway.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://127.0.0.1/nodes", nil))
				if w.Code != http.StatusOK || w.Header().Get(adminclient.HeaderMinority) != minority {
					return false
				}
			}
			return true
		}
	}
	testwait.True(t, "responses of the majority", inARow(""))
	o.Stop(1)
	o.Stop(2)
	testwait.True(t, "responses of the last node", inARow("true"))
}

func TestLastRunningNodeKeepsItsClientsWithoutEtcd(t *testing.T) {
	t.Parallel()
	var rejects, silent atomic.Bool
	o := startOperated(t, 3, ShortLease, func(cfg *node.Config) {
		open := cfg.Dial
		cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if rejects.Load() {
				return nil, syscall.ECONNREFUSED
			} else if silent.Load() {
				return nil, syscall.EHOSTUNREACH
			}
			return open(ctx, addr)
		}
	})
	o.spread(t, "t", 3)
	o.Etcd.Stop()
	rejects.Store(true) // a firewall's refusal is no stop
	o.Network.Break(3)
	o.awaitReadyz(3, http.StatusServiceUnavailable)
	rejects.Store(false)
	o.awaitReadyz(3, http.StatusOK)
	o.stayReady(3)

	keeps := func() {
		t.Helper()
		if o.stayReady(3); o.dismisses(3, "t") {
			t.Error("the last running node dismisses its clients")
		}
	}
	o.Stop(1)
	o.Stop(2)
	keeps()
	silent.Store(true) // their machines have shut down
	keeps()
	silent.Store(false)
	o.Stop(3)
	o.Restart(3)
	keeps()
}
