package node

import (
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
)

func TestSpaceThreshold(t *testing.T) {
	var s space
	for i, step := range []struct {
		free          uint64
		changed, full bool
	}{
		{2000, false, false}, {1000, false, false}, {999, true, true}, {0, false, true},
		{1000, false, true}, {1249, false, true}, {1250, true, false}, {1001, false, false}, {1 << 63, false, false},
	} {
		if changed := s.check(step.free, 1000); changed != step.changed || s.full.Load() != step.full {
			t.Errorf("step %d, %d free: changed %v, full %v; want %+v", i, step.free, changed, s.full.Load(), step)
		}
	}
	var unlimited space
	if unlimited.check(0, -1) {
		t.Error("a negative threshold counts")
	}
}

// TestRoom: what a node says that new replicas may take on its disk. 0 would mean
// that it does not know.
func TestRoom(t *testing.T) {
	for _, c := range []struct {
		free        uint64
		least, want int64
	}{{0, 1000, 0}, {900, 1000, 1}, {1000, 1000, 1}, {1050, 1000, 50}, {124_500, 1000, 120_000}, {5000, -1, 5000}} {
		var s space
		s.check(c.free, c.least)
		if got := s.room(c.least); got != c.want {
			t.Errorf("%d free, %d to stay free: room %d, want %d", c.free, c.least, got, c.want)
		}
	}
}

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
