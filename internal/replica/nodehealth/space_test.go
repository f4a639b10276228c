package nodehealth

import (
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/replica/partition"
	"github.com/raftsman/raftsman/internal/storage/diskspace"
)

func TestLeaderNeedsAMajorityWithRoom(t *testing.T) {
	type short = map[int32]health.Space
	replicas, all := []cluster.Replica{{Node: 1, ID: 1}, {Node: 2, ID: 2}, {Node: 3, ID: 3}}, []uint64{1, 2, 3}
	low, exhausted := health.Space{Level: diskspace.Low}, health.Space{Level: diskspace.Exhausted}
	full, closing := health.Space{Level: diskspace.Full, Spare: 600}, health.Space{Level: diskspace.Scarce, Spare: 599}
	takes, refuses := partition.Space{Scarce: true, Low: true}, partition.Space{Scarce: true, Low: true, NoMajority: true}
	stops := partition.Space{Scarce: true, Low: true, NoMajority: true, Exhausted: true}
	for name, c := range map[string]struct {
		short  short
		inSync []uint64
		want   partition.Space
	}{
		"another node":            {short{4: low}, all[:1], partition.Space{}},
		"one follower":            {short{3: exhausted}, all[:2], takes},
		"both followers":          {short{2: low, 3: exhausted}, all, refuses},
		"one low, one down":       {short{2: low}, all[:2], refuses},
		"one exhausted, one down": {short{2: exhausted}, all[:2], stops},
		"the leader":              {short{1: exhausted}, all, stops},
		"not the leader":          {short{2: low, 3: low}, nil, takes},
		"high --min-free-disk":    {short{2: full, 3: full}, all, partition.Space{Scarce: true}},
		"too much in flight":      {short{2: closing}, all[:2], partition.Space{Scarce: true, NoMajority: true}},
	} {
		d := Disks{Self: 1}
		d.short.Store(&c.short)
		if got := d.judge(replicas, 100, func() []uint64 { return c.inSync }); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}
