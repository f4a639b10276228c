package testcluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestStoppingNodeRedirectsClients(t *testing.T) {
	t.Parallel()
	c := Start(t, 3, func(cfg *node.Config) { cfg.ShutdownDelay = time.Hour })
	for id := range int32(3) {
		defer c.Member(id + 1).Node.Hurry() // ends the delay, or the cluster would not stop
	}
	admin := kadm.NewClient(c.Client())
	_, err := admin.CreateTopic(t.Context(), 3, 3, nil, "orders")
	mustSucceed(t, err)
	c.inSync(t, "orders", 3)

	c.Member(1).cancel()
	for partition := range int32(3) {
		testwait.For(t, "node 1 to name another leader", func() error {
			request := produceTo("orders", "record")
			request.Topics[0].Partitions[0].Partition = partition
			response := dialWire(t, c.Brokers()[0], nil, nil).ask(t, request).(*kmsg.ProduceResponse)
			if p := response.Topics[0].Partitions[0]; p.ErrorCode != kerr.NotLeaderForPartition.Code || p.CurrentLeader.LeaderID < 2 {
				return fmt.Errorf("error %d, leader %d", p.ErrorCode, p.CurrentLeader.LeaderID)
			}
			return nil
		})
	}
	// Without the delay, the node would be gone before the cluster has done more work.
	_, err = admin.CreateTopic(t.Context(), 1, 1, nil, "later")
	mustSucceed(t, err)
	wantErrors(t, "after the transfers", dialWire(t, c.Brokers()[0], nil, nil).ask(t, metadataOf("orders")))
}
