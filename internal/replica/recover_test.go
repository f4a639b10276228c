package replica

import (
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
)

// TestClosedReplicaHoldsData: a partition does not begin anew without its records while a
// replica has them that could not be opened. What was given up before does not count.
func TestClosedReplicaHoldsData(t *testing.T) {
	r := &Manager{
		onDisk: map[uint64]replicaFile{7: {Replica: 7, TopicID: "closed"}, 8: {Replica: 8, TopicID: "given up"}}, quarantined: map[uint64]bool{8: true},
	}
	for topic, refused := range map[string]bool{"closed": true, "given up": false, "other": false} {
		if held := r.Held(new(cluster.View), solo(topic, 0).Ref()); (len(held) > 0) != refused {
			t.Errorf("%s: %v", topic, held)
		}
	}
}
