package replica

import (
	"time"

	"github.com/raftsman/raftsman/internal/replica/partition"
)

const (
	// starvedLateness is how late timers fire on a node whose threads wait for a core.
	starvedLateness = 2 * time.Millisecond
	// maxWaitingShards is how many busy shards a node leads before a backlog splits no more. A leader cannot
	// tell delay from a follower's or the network's lack of bandwidth, against which splits do nothing.
	maxWaitingShards = 4
)

// nodeLoad is what decides whether a node can use another shard.
type nodeLoad struct {
	cores     int
	busy, led int // busy shards: all, and those that the node leads
	lateness  time.Duration
}

// hasSpareCore reports whether the node has more cores than busy shards, and gets to use them. If not, a
// split would only add work.
func (n nodeLoad) hasSpareCore() bool { return n.busy < n.cores && n.lateness < starvedLateness }

// mayOverlapWaits reports whether another shard could commit while those of the node wait.
func (n nodeLoad) mayOverlapWaits() bool {
	return n.led < maxWaitingShards && n.lateness < starvedLateness
}

// gainsFromSplit reports whether a shard that this node leads is limited by something that two would not share.
func (rep *Reporter) gainsFromSplit(shard *partition.Shard) bool {
	if shard.Overloaded() {
		return rep.load().hasSpareCore()
	}
	return shard.Backlogged() && rep.load().mayOverlapWaits()
}

func (rep *Reporter) load() nodeLoad {
	n := nodeLoad{cores: rep.Cores, lateness: rep.Host.Net().Lateness()}
	for _, r := range rep.Replicas.Replicas() {
		shard, ok := r.Machine.(*partition.Shard)
		if !ok || !shard.Busy() {
			continue
		}
		n.busy++
		if r.Group().Status().Leading {
			n.led++
		}
	}
	return n
}
