package testcluster

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// TestEtcdAway: without etcd records are written and read, leaders fail over,
// nodes restart, and health checks stay green; when it is back topics can be
// created again.
func TestEtcdAway(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, ShortLease)
	client := c.Client(kgo.ProducerLinger(0))
	fill(t, client, "numbers", 0, 10)
	c.Etcd.Stop()
	testwait.True(t, "the end of all sessions", func() bool {
		for id := int32(1); id <= 3; id++ {
			if c.Member(id).Node.Registered() {
				return false
			}
		}
		return true
	})
	fill(t, client, "numbers", 10, 10)
	old := leaderOf(c, client, "numbers")
	c.Stop(old)
	fill(t, client, "numbers", 20, 10)
	c.Restart(old)
	for id := int32(1); id <= 3; id++ {
		resp, err := http.Get("http://" + c.Member(id).Node.HTTPAddr() + "/readyz")
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			t.Errorf("node %d is not ready without etcd: %s", id, resp.Status)
		}
	}
	fill(t, c.Client(), "numbers", 30, 10)
	consumer := c.Client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"numbers": {0: kgo.NewOffset().AtStart()}}))
	for n := 0; n < 40; {
		n += consumer.PollFetches(t.Context()).NumRecords()
	}
	c.Etcd.Restart(t)
	fill(t, client, "another", 0, 1)
}

// With one node stopped and the lease of another expired, a majority still responds.
// Creating a topic must not fail with an error that clients treat as permanent.
func TestCreateTopicWhileLeaseIsExpired(t *testing.T) {
	t.Parallel()
	var relay *Relay
	c := Start(t, 3, func(cfg *node.Config) {
		ShortLease(cfg)
		if cfg.NodeID != 2 {
			return
		}
		var err error
		relay, err = NewRelay(strings.TrimPrefix(cfg.Etcd.Endpoints[0], "http://"))
		mustSucceed(t, err)
		t.Cleanup(relay.Close)
		cfg.Etcd.Endpoints = []string{"http://" + relay.Addr()}
	})
	client, etcd := c.Client(), c.Etcd.Client(t)
	fill(t, client, "before", 0, 1)
	c.Stop(3)
	relay.Turn(Held, Held, 0)
	testwait.True(t, "only node 1 to be registered", func() bool {
		resp, err := etcd.Get(t.Context(), "/raftsman/test/nodes/", clientv3.WithPrefix())
		return err == nil && resp.Count == 1
	})
	create := func(validateOnly bool) error {
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "after", NumPartitions: 1, ReplicationFactor: 3}}
		req.ValidateOnly = validateOnly
		resp, err := req.RequestWith(t.Context(), client.SeedBrokers()[0])
		mustSucceed(t, err)
		return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}
	await := func(what string, validateOnly bool, want error) {
		testwait.True(t, what, func() bool {
			err := create(validateOnly)
			if err != nil && !errors.Is(err, kerr.RequestTimedOut) {
				t.Fatalf("creating a topic: %v", err)
			}
			return errors.Is(err, want)
		})
	}
	await("node 1 to miss the registration", true, kerr.RequestTimedOut)
	relay.Turn(Open, Open, 0)
	await("the topic to be created", false, nil)
	fill(t, client, "after", 0, 1)
}
