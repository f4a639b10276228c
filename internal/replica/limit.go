package replica

import (
	"cmp"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// Unopened lists, in order, the topics with replicas that stay closed because of the replica limit.
type Unopened struct {
	// TooLarge are the node's largest topics. Without them, all others fit.
	TooLarge []string
	// Sharing are the other topics in the shards that stay closed.
	Sharing []string
}

// groupLoad is what one raft group counts against the replica limit.
type groupLoad struct {
	id      cluster.RaftGroupID
	open    bool
	byTopic map[string]int // partitions
	total   int
	fitting int // partitions of topics that are not too large
}

// tooLarge returns the raft groups that are not opened, because the node would run out of memory at
// every start. Their topics can be deleted like any other.
func (r *Manager) tooLarge(v *cluster.View) (closed map[cluster.RaftGroupID]bool) {
	var unopened Unopened
	if limit := cluster.Overcommit * r.maxReplicas; limit > 0 && v.Assignments.ReplicasOn(r.self) > limit {
		closed, unopened = chooseClosed(r.loads(v), limit)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, topic := range unopened.TooLarge {
		if _, logged := slices.BinarySearch(r.unopened.TooLarge, topic); !logged {
			r.log.Error("a topic's replicas are not opened because they would not fit into memory", "do", "delete the topic, or raise --max-replicas", "topic", topic, "max_replicas", r.maxReplicas)
		}
	}
	r.unopened = unopened
	return closed
}

// loads returns the raft groups that have partitions on this node.
func (r *Manager) loads(v *cluster.View) []*groupLoad {
	groups := make(map[cluster.RaftGroupID]*groupLoad)
	for tp, a := range v.Assignments.All() {
		if _, deleted := v.Deleted[a.TopicID]; deleted || !slices.ContainsFunc(a.Replicas, func(rep cluster.Replica) bool { return rep.Node == r.self }) {
			continue
		}
		id := a.RaftGroupID(tp)
		if groups[id] == nil {
			groups[id] = &groupLoad{id: id, open: len(r.openOf(id)) > 0, byTopic: make(map[string]int)}
		}
		groups[id].byTopic[tp.Topic]++
		groups[id].total++
	}
	return slices.Collect(maps.Values(groups))
}

// chooseClosed keeps the raft groups of the largest topics closed. A shard opens as a whole, so those
// that also hold other topics get the room that is left, in the order of those topics' share in them.
func chooseClosed(groups []*groupLoad, limit int) (closed map[cluster.RaftGroupID]bool, u Unopened) {
	large, room := largestTopics(groups, limit), limit
	var candidates []*groupLoad
	for _, g := range groups {
		for topic, n := range g.byTopic {
			if !large[topic] {
				g.fitting += n
			}
		}
		if g.open || g.fitting == g.total {
			room -= g.total
		} else {
			candidates = append(candidates, g)
		}
	}
	slices.SortFunc(candidates, func(a, b *groupLoad) int {
		return cmp.Or(cmp.Compare(b.fitting*a.total, a.fitting*b.total), cmp.Compare(a.id.Shard(), b.id.Shard()))
	})
	closed = make(map[cluster.RaftGroupID]bool)
	affected := make(map[string]int)
	for _, g := range candidates {
		if g.fitting > 0 && g.total <= room {
			room -= g.total
			continue
		}
		closed[g.id] = true
		maps.Copy(affected, g.byTopic)
	}
	for _, topic := range slices.Sorted(maps.Keys(affected)) {
		if large[topic] {
			u.TooLarge = append(u.TooLarge, topic)
		} else {
			u.Sharing = append(u.Sharing, topic)
		}
	}
	return closed, u
}

// largestTopics returns the fewest topics without which the others have at most limit partitions.
func largestTopics(groups []*groupLoad, limit int) map[string]bool {
	counts := make(map[string]int)
	for _, g := range groups {
		for topic, n := range g.byTopic {
			counts[topic] += n
		}
	}
	large := make(map[string]bool)
	for _, topic := range slices.SortedFunc(maps.Keys(counts), func(a, b string) int { return cmp.Or(counts[a]-counts[b], cmp.Compare(a, b)) }) {
		if limit -= counts[topic]; limit < 0 {
			large[topic] = true
		}
	}
	return large
}

// UnopenedTopics returns what the last Reconcile has left closed. The caller must not change the slices.
func (r *Manager) UnopenedTopics() Unopened {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.unopened
}
