package controller

import (
	"maps"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
)

// Topics that come and go make imbalances that go with them. The balancer waits until the set
// of topics has stayed the same for settleTime, but no longer than maxSettle in all. A change of
// the nodes starts it at once, and once started it runs until the cluster is balanced.
const settleTime, maxSettle = time.Minute, 10 * time.Minute

// patience decides when the balancer waits. Its zero value has it run.
type patience struct {
	topics         cluster.TopicMap
	nodes          map[int32]string // what decides whether each takes replicas
	paused         bool
	resting        bool      // the cluster was balanced, and the balancer has not started since
	first, changed time.Time // the first and the last change of the topics since then
}

// waits takes in a view, and returns how long the balancer is to wait at most; 0: it may run.
func (p *patience) waits(v *cluster.View, now time.Time) time.Duration {
	nodes := make(map[int32]string, len(v.Nodes))
	for id, n := range v.Nodes {
		nodes[id] = n.State + v.Wishes[id].State
	}
	for name := range v.Topics.ChangedSince(p.topics) {
		if t, was := v.Topics.Get(name), p.topics.Get(name); t.ID != was.ID || t.Partitions != was.Partitions {
			if p.changed = now; p.first.IsZero() {
				p.first = now
			}
		}
	}
	if !maps.Equal(nodes, p.nodes) || p.paused != v.Rebalance.Paused {
		p.resting = false
	}
	p.topics, p.nodes, p.paused = v.Topics, nodes, v.Rebalance.Paused
	if left := min(p.changed.Add(settleTime).Sub(now), p.first.Add(maxSettle).Sub(now)); p.resting && left > 0 {
		return left
	}
	p.resting = false
	return 0
}

// balanced notes that the balancer could run, and found nothing to do.
func (p *patience) balanced() { p.resting, p.first = true, time.Time{} }
