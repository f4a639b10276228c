package testcluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/testkit/testwait"
	"github.com/raftsman/raftsman/pkg/node"
)

func TestUnopenedReplicasMoveToNodesWithRoom(t *testing.T) {
	long(t) // a leader needs 10 seconds to report a silent replica
	t.Parallel()
	for name, shards := range map[string]int{"shards": 1, "no shards": -1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			limits := map[int32]int{}
			c := Start(t, 4, func(cfg *node.Config) { cfg.ShardsPerNode, cfg.MaxReplicas = shards, limits[cfg.NodeID] })
			m := c.metadata(t)
			c.create(t, c.admin(t), "orders", 8)
			writers := c.writers("orders", 8, 100, 200*time.Millisecond)
			c.awaitHealthy(t, 1)

			limits[4] = 1
			c.Stop(4)
			c.Restart(4)
			testwait.For(t, "node 4 to have no more than it can open", func() error {
				if n := m.store.View().Assignments.ReplicasOn(4); n > cluster.Overcommit {
					return fmt.Errorf("it has %d replicas", n)
				}
				return nil
			})
			c.awaitHealthy(t, 1)
			c.finish(t, writers)
		})
	}
}

func TestOnlyTheStrictLimitCountsADownNode(t *testing.T) {
	t.Parallel()
	for _, strict := range []bool{false, true} {
		c := Start(t, 3, func(cfg *node.Config) {
			cfg.MaxReplicasStrict, cfg.MaxReplicas = strict, map[int32]int{3: 1}[cfg.NodeID]
		})
		c.awaitHealthy(t, 1)
		c.Stop(3)
		testwait.For(t, "the response for a node that is down", func() error {
			made, err := c.admin(t).CreateTopic(t.Context(), 3, 3, nil, "t")
			if !strict {
				return err
			}
			if !strings.Contains(made.ErrMessage, "nodes that are down") {
				return fmt.Errorf("got %+v", made)
			}
			return nil
		})
	}
}
