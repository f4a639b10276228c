package statelog

import (
	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica"
)

// minShare leaves room for a large group on a node that leads few partitions.
const minShare = 1.0 / 3

// BudgetShare is the fraction of its budget that a node may fill while it leads so many partitions
// of a coordinators' topic. The rest is for those that it follows, and would load after a failover.
func BudgetShare(t cluster.Topic, replicas *replica.Manager, led int) float64 {
	held := 0
	for i := range t.Partitions {
		if _, here := replicas.Get(peers.PartitionID{TopicID: t.ID, Index: i}); here {
			held++
		}
	}
	if led >= held {
		return 1
	}
	return max(float64(led)/float64(held), minShare)
}
