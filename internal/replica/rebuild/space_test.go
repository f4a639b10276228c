package rebuild

import (
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
)

// TestKeptWhileMajorityLacks: what a rebuild has kept goes from a full disk only while no
// partition may need it.
func TestKeptWhileMajorityLacks(t *testing.T) {
	known := &cluster.View{Source: cluster.SourceEtcd}
	most := health.Partition{Topic: "t", Replicas: []int32{1, 2, 3}, InSync: []int32{2, 3}}
	one := health.Partition{Topic: "t", Partition: 1, Replicas: []int32{1, 2, 3}, InSync: []int32{3}}
	half := health.Partition{Topic: "t", Partition: 1, Replicas: []int32{1, 2}, InSync: []int32{2}}
	for i, c := range []struct {
		view       *cluster.View
		partitions []health.Partition
		goes       bool
	}{
		{known, []health.Partition{most, {Topic: "not placed yet"}}, true},
		{known, []health.Partition{most, one}, false},
		{known, []health.Partition{half}, false},
		{&cluster.View{Source: cluster.SourceDisk}, []health.Partition{most}, false},
		{&cluster.View{Source: cluster.SourceEtcd, Frozen: "restored"}, []health.Partition{most}, false},
		{&cluster.View{Source: cluster.SourceEtcd, Broken: map[string]string{"topics/t": "x"}}, []health.Partition{most}, false},
	} {
		if err := inMajority(health.Snapshot{View: c.view, Partitions: c.partitions}); (err == nil) != c.goes {
			t.Errorf("case %d: %v", i, err)
		}
	}
}
