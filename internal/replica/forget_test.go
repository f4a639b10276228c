package replica

import (
	"errors"
	"testing"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/storage/vfs"
)

func TestNotesOfDeletedReplicasAreDropped(t *testing.T) {
	r := diskReplicas(t, vfs.NewMem())
	gone, stillStored, existing := cluster.ShardID(1), cluster.ShardID(2), cluster.ShardID(3)
	for _, id := range []cluster.RaftGroupID{gone, stillStored, existing} {
		r.end(id, errors.New("the step failed"))
	}
	r.onDisk[2] = fileOf(stillStored, 2)
	r.forgotten, r.copies.searched = map[uint64]bool{1: true, 2: true}, map[uint64]bool{1: true, 2: true}
	r.forgetDeleted(&cluster.View{Deleted: map[string]cluster.Tombstone{gone.Ref().TombstoneID: {}, stillStored.Ref().TombstoneID: {}}})
	if _, kept := r.groups[gone.Ref()]; kept || len(r.groups) != 2 {
		t.Errorf("it has the states %v, want those of shards 2 and 3", r.groups)
	}
	for _, notes := range []map[uint64]bool{r.forgotten, r.copies.searched} {
		if notes[1] || !notes[2] {
			t.Errorf("it has notes of %v, want only replica 2", notes)
		}
	}
}
