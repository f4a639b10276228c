package testcluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/clientutil"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/testkit/testetcd"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestShareSettingsReachEveryNode(t *testing.T) {
	t.Parallel()
	var slow *testetcd.Slow
	var relay *Relay
	c := Start(t, 2, func(cfg *node.Config) {
		if cfg.DrainTimeout = -1; cfg.NodeID == 2 {
			slow = testetcd.NewSlow(t, cfg.Etcd.Endpoints[0])
			relay = relayTo(t, slow.URL())
			cfg.Etcd.Endpoints = []string{"http://" + relay.Addr()}
		}
	})
	client := c.Client()
	set := func(topic *string) error {
		group := clientutil.ConfigResource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: "g"}
		return group.Alter(t.Context(), client.Broker(1), map[string]*string{config.DeadLetterTopic: topic}, false)
	}
	c.awaitHealthy(t, 1)
	slow.Delay(200*time.Millisecond, 300*time.Millisecond)
	testwait.For(t, "the change", func() error { return set(new("dlq.a")) })
	if got := clientutil.GroupConfigs(t.Context(), client.Broker(2), []string{"g"})["g"]; got.Own[config.DeadLetterTopic] != "dlq.a" {
		t.Errorf("node 2 has %v, %v", got.Own, got.Err)
	}

	relay.Close()
	for _, topic := range []*string{new("dlq.b"), new("dlq.b"), nil} { // the second request changes nothing
		testwait.For(t, "the failure", func() error {
			if err := set(topic); !errors.Is(err, kerr.RequestTimedOut) || !strings.Contains(err.Error(), "node 2") {
				return fmt.Errorf("got %v", err)
			}
			return nil
		})
	}
	c.Stop(2)
	testwait.For(t, "the change without node 2", func() error { return set(new("dlq.b")) })
}
