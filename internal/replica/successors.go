package replica

import (
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/peers"
	"github.com/raftsman/raftsman/internal/replica/partition"
)

// successors tells from a view where partitions have gone. A partition only ever leaves for a shard with
// a higher number, so its assignment says that, however many splits and merges a node has missed.
type successors struct {
	v *cluster.View
	// recovered has the partitions whose new shard was recovered before their assignments named it.
	recovered map[peers.PartitionID]int32
}

func successorsOf(v *cluster.View) successors {
	s := successors{v: v, recovered: make(map[peers.PartitionID]int32)}
	for shard, g := range v.Shards {
		if g.Split != nil && g.Recovered != nil {
			for _, p := range g.Split.Partitions {
				s.recovered[peers.PartitionID{TopicID: p.TopicID, Index: p.Partition}] = shard
			}
		}
	}
	return s
}

// of returns the later shard that holds a partition now. from is a shard, or 0 for the partition's own
// raft group. A shard that has never taken partitions over does not count: somebody has edited a key.
func (s successors) of(from int32, p partition.Identity) (g cluster.RaftGroup, left bool) {
	shard := s.recovered[idOf(p)]
	if released(s.v, from, p) {
		assigned, _ := assignedShard(s.v, p)
		shard = max(shard, assigned)
	}
	if shard <= from {
		return g, false
	}
	g = s.v.Shards[shard]
	return g, g.Inherits() || g.Recovered != nil
}

// ended reports whether a raft group has a tombstone, or belonged to a partition that has joined a shard.
func (s successors) ended(id cluster.RaftGroupID) bool {
	if deleted := s.v.IsDeleted(id); deleted || id.IsShard() {
		return deleted
	}
	topic, topicID, index := id.Encode()
	_, left := s.of(0, partition.Identity{Topic: topic, TopicID: topicID, Index: index})
	return left
}

// needsCopies reports whether a shard may still need what this node has of its partitions from earlier
// raft groups. It does not if its replica here has a state, or if a live leader has it on other nodes.
func (r *Manager) needsCopies(v *cluster.View, g cluster.RaftGroup) bool {
	if g.Recovered != nil { // like quarantined replicas, those of other nodes may have records that the recovery lost
		return !r.host.Holds(g.Recovered.Into)
	}
	if slices.ContainsFunc(slices.Concat(g.Replicas, g.Former), func(rep cluster.Replica) bool { return r.isHere(rep) && r.host.Holds(rep.ID) }) {
		return false
	}
	return slices.ContainsFunc(g.Replicas, r.isHere) || !v.ShardSettled(g.ID.Shard()) || !r.led(g.ID)
}

// anyNeedsCopies is needsCopies for all shards above a number.
func (r *Manager) anyNeedsCopies(v *cluster.View, above int32) bool {
	return anyHeir(v, above, func(g cluster.RaftGroup) bool { return r.needsCopies(v, g) })
}

// anyHeir reports whether a shard matches that may have taken partitions over from one with that number.
func anyHeir(v *cluster.View, of int32, match func(cluster.RaftGroup) bool) bool {
	for shard, g := range v.Shards {
		if shard > of && (g.Inherits() || g.Recovered != nil) && match(g) {
			return true
		}
	}
	return false
}

func (r *Manager) isHere(rep cluster.Replica) bool {
	return rep.Node == r.self && rep.Incarnation == r.incarnation
}

// superseded reports whether a partition has left a raft group, and its records there are not needed.
func (r *Manager) superseded(s successors, from int32, p partition.Identity) bool {
	g, left := s.of(from, p)
	return left && !r.needsCopies(s.v, g)
}

// stranded reports whether a partition has left a raft group, and its records there are still needed.
func (r *Manager) stranded(s successors, from int32, p partition.Identity) bool {
	g, left := s.of(from, p)
	return left && topicExists(s.v, p) && r.needsCopies(s.v, g)
}

// isLate reports whether a shard's replica has no state, and can no longer get one by takeOver.
func (r *Manager) isLate(g cluster.RaftGroup, replica uint64) bool {
	return (g.Split == nil || g.Recovered != nil) && r.Stateless(g, replica)
}
