package replica

import (
	"testing"

	"github.com/raftsman/raftsman/internal/cluster/peers"
)

// TestClosedReplicaHoldsData: a partition does not begin anew without its records while a
// replica has them that could not be opened. What was given up before does not count.
func TestClosedReplicaHoldsData(t *testing.T) {
	r := &Manager{
		onDisk: map[uint64]replicaFile{7: {TopicID: "closed"}, 8: {TopicID: "given up"}}, aside: map[uint64]bool{8: true},
	}
	for topic, refused := range map[string]bool{"closed": true, "given up": false, "other": false} {
		if held := r.Held(peers.PartitionID{TopicID: topic, Index: 0}); (len(held) > 0) != refused {
			t.Errorf("%s: %v", topic, held)
		}
	}
}
