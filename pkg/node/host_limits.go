package node

import (
	"context"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/model/config"
	"github.com/raftsman/raftsman/internal/model/hostlimit"
)

// followHostLimits applies max.connections.per.ip and its overrides, for the Kafka port and the node's gateway.
func (n *Node) followHostLimits(ctx context.Context) {
	changed, cancel := n.store.SubscribeTo(cluster.Layout)
	defer cancel()
	for ctx.Err() == nil {
		brokers := n.replicas.Configs(n.store.View())
		limit, _ := brokers.Broker(config.MaxPerIP)
		overrides, _ := brokers.Broker(config.MaxPerIPOverrides)
		n.hostLimits.Update(ctx, hostlimit.Settings{Default: limit.Value, Overrides: overrides.Value}, n.log)
		select {
		case <-changed:
		case <-time.After(hostlimit.Refresh):
		case <-ctx.Done():
		}
	}
}
