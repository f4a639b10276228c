package replica

import (
	"cmp"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/cluster"
)

// overcommit times Config.MaxReplicas are opened at most. The controller places no more than
// the limit itself, but an earlier version has, or the node has less memory than it had.
const overcommit = 2

// tooLarge returns the topics whose replicas are not opened, the largest ones, because the
// node would run out of memory at every start. They can be deleted like any other.
func (r *Manager) tooLarge(v *cluster.View) map[string]bool {
	var skipped map[string]bool
	if most := overcommit * r.maxReplicas; most > 0 && len(v.Assignments) > most {
		counts := make(map[string]int)
		for tp, a := range v.Assignments {
			if _, deleted := v.Deleted[a.TopicID]; !deleted && slices.ContainsFunc(a.Replicas, func(rep cluster.Replica) bool { return rep.Node == r.self }) {
				counts[tp.Topic]++
			}
		}
		skipped = make(map[string]bool)
		for _, topic := range slices.SortedFunc(maps.Keys(counts), func(a, b string) int { return cmp.Or(counts[a]-counts[b], cmp.Compare(a, b)) }) {
			if most -= counts[topic]; most < 0 {
				skipped[topic] = true
			}
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for topic := range skipped {
		if !r.unopened[topic] {
			r.log.Error("a topic's replicas are not opened because they would not fit into memory", "do", "delete the topic, or raise --max-replicas", "topic", topic, "max_replicas", r.maxReplicas)
		}
	}
	r.unopened = skipped
	return skipped
}

// UnopenedTopics are those of the last tooLarge.
func (r *Manager) UnopenedTopics() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Keys(r.unopened))
}
