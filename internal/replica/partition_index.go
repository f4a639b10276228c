package replica

import (
	"slices"
	"sync"

	"github.com/raftsman/raftsman/internal/cluster/peers"
)

// partitionIndex finds the local copies of a partition: two during a split or a removal, otherwise one.
// Readers take no lock. Writers hold Manager.mu.
type partitionIndex struct {
	copies sync.Map // peers.PartitionID to a []*LocalPartition that is never changed
}

func (x *partitionIndex) get(id peers.PartitionID) []*LocalPartition {
	found, _ := x.copies.Load(id)
	copies, _ := found.([]*LocalPartition)
	return copies
}

func (x *partitionIndex) add(l *LocalPartition) {
	x.copies.Store(l.ID, append(slices.Clip(x.get(l.ID)), l))
}

func (x *partitionIndex) remove(l *LocalPartition) {
	if rest := slices.DeleteFunc(slices.Clone(x.get(l.ID)), func(other *LocalPartition) bool { return other == l }); len(rest) > 0 {
		x.copies.Store(l.ID, rest)
	} else {
		x.copies.Delete(l.ID)
	}
}
