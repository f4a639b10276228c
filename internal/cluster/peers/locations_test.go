package peers

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
)

func TestUnusedReplicasAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const placed, reported, read, deleted = 1, 2, 3, 4
		v := &cluster.View{Shards: map[int32]cluster.RaftGroup{
			1: {ID: cluster.ShardID(1), Placement: cluster.Placement{Replicas: []cluster.Replica{{ID: placed, Node: 2}}}},
		}}
		d := NewDirectory(Options{Self: 1})
		d.NoteHolds(2, []uint64{reported, read, deleted})
		all := []uint64{placed, reported, read, deleted}
		for i, want := range [][]uint64{all, all, all[:3], all[:3]} {
			d.Update(v)
			d.Update(v)
			if got := slices.Sorted(maps.Keys(d.replicas.byID)); !slices.Equal(got, want) {
				t.Errorf("after %d intervals it knows %v, want %v", i, got, want)
			}
			d.NoteHolds(2, []uint64{reported})
			d.NodeOf(read)
			time.Sleep(sweepInterval)
		}
	})
}
