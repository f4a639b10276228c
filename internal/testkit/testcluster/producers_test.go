package testcluster

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/mirror/source"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

// awaitProducers waits for the three nodes' sorted numbers of producers in t/0. -1 is NOT_LEADER_OR_FOLLOWER.
func (c *Cluster) awaitProducers(t *testing.T, clientID, want string) {
	t.Helper()
	client := c.Client(kgo.ClientID(clientID))
	req := &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
	testwait.For(t, "the producers for "+clientID, func() error {
		var counts []int
		for id := 1; id <= 3; id++ {
			resp, err := req.RequestWith(t.Context(), client.Broker(id))
			if err != nil {
				return err
			}
			switch p := resp.Topics[0].Partitions[0]; p.ErrorCode {
			case 0:
				counts = append(counts, len(p.ActiveProducers))
			case kerr.NotLeaderForPartition.Code:
				counts = append(counts, -1)
			}
		}
		slices.Sort(counts)
		return wantText(fmt.Sprint(counts), want)
	})
}

func TestFollowersDescribeProducers(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, nil)
	c.create(t, c.admin(t), "t", 1)
	c.write(t, "t", 0, 1, 1)
	c.awaitProducers(t, "adminclient-1", "[1 1 1]")
	c.awaitProducers(t, "raftsman-cli", "[-1 -1 1]")
	c.awaitProducers(t, source.ClientID, "[-1 -1 1]")
}

func TestProducersExpireOnAllReplicas(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, func(cfg *node.Config) { cfg.UpkeepInterval = 100 * time.Millisecond })
	adm := c.admin(t)
	c.create(t, adm, "t", 1)
	c.write(t, "t", 0, 1, 1)
	c.awaitProducers(t, "test", "[1 1 1]")
	setAll(t, adm, "producer.id.expiration.ms", "100")
	c.awaitProducers(t, "test", "[0 0 0]")
}
