package broker

import (
	"slices"

	"github.com/raftsman/raftsman/internal/cluster/peers"
)

// followers says which replicas of this node may serve consumers that read from
// the nearest replica (KIP-392).
type followers struct{ b *Broker }

// closely says that the partition's leader is alive, as far as is known, and that
// it counts this node among the replicas in sync.
func (f *followers) closely(id peers.PartitionID) bool {
	l, ok := f.b.Leaders.Of(id)
	return ok && l.Node != f.b.Self && f.b.Peers.Alive(l.Node) && slices.Contains(l.InSync, f.b.Self) && !f.b.Monitor.Stalled()
}

// leavesHistory says that this node lacks tiered storage, and the partition's leader does not.
func (f *followers) leavesHistory(id peers.PartitionID) bool {
	if !f.b.Monitor.LacksStore(f.b.Self) {
		return false
	}
	l, _ := f.b.Leaders.Of(id)
	return !f.b.Monitor.LacksStore(l.Node)
}

// term is the latest in which somebody has said that it leads a partition.
func (f *followers) term(id peers.PartitionID) uint64 {
	l, _ := f.b.Leaders.Of(id)
	return l.Term
}
