package enroll

import (
	"slices"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
)

func TestTheKeyReturnsToThreeLiveNodes(t *testing.T) {
	for delay, limit := range map[time.Duration]time.Duration{time.Minute: time.Minute, time.Hour: maxHolderAbsence, -1: maxHolderAbsence} {
		s := &Service{ServiceOptions: ServiceOptions{Self: 3, RebuildDelay: delay}}
		now, record := time.Now(), &cluster.Security{Holders: []int32{1, 2, 3}}
		var v *cluster.View
		after := func(passed time.Duration, up []int32, want ...int32) {
			t.Helper()
			now, v = now.Add(passed), &cluster.View{Source: cluster.SourceEtcd, Security: record, Nodes: map[int32]cluster.Node{}}
			for _, id := range up {
				v.Nodes[id] = cluster.Node{Security: cluster.NodeSecurity{Generation: 1}}
			}
			if record.Holders = chooseHolders(v, record.Holders, s.lostHolders(v, now), s.Self); !slices.Equal(record.Holders, want) {
				t.Fatalf("with a rebuild delay of %v: holders %v, want %v", delay, record.Holders, want)
			}
		}
		after(0, []int32{2, 3, 4, 5}, 1, 2, 3)
		after(limit, []int32{1, 3, 4, 5}, 1, 2, 3) // a rolling restart
		after(limit, []int32{2, 3, 4, 5}, 1, 2, 3)
		after(limit-1, []int32{2, 3, 4, 5}, 1, 2, 3)
		after(1, []int32{3, 4, 5}, 1, 2, 3, 4)
		after(limit, []int32{3, 4, 5, 6}, 1, 2, 3, 4, 5)
		after(limit, []int32{3, 4, 5, 6}, 1, 2, 3, 4, 5)
		if got := withoutReplaced(v, record.Holders, s.Self); !slices.Equal(got, []int32{3, 4, 5}) {
			t.Errorf("after a rotation: holders %v", got)
		}
	}
}

func TestANodeWithARestoredKeyBecomesAHolder(t *testing.T) {
	v := &cluster.View{Nodes: map[int32]cluster.Node{4: {}}}
	if got := chooseHolders(v, []int32{1, 2, 3}, nil, 4); !slices.Equal(got, []int32{1, 2, 3, 4}) {
		t.Errorf("holders %v", got)
	}
}
