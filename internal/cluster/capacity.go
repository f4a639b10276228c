package cluster

import (
	"fmt"
	"math"
	"slices"
)

// Overcommit times Node.MaxReplicas is the most that a node opens. It can be over its limit because of
// an operator's moves or an earlier release, or because it has less memory than before.
const Overcommit = 2

// Vacancies is how many more replicas a node may get under a limit. 0 is no limit.
func Vacancies(limit, held int) int {
	if limit <= 0 {
		return math.MaxInt32
	}
	return limit - held
}

// Capacity is how many more replicas the nodes may be given (Node.MaxReplicas).
type Capacity struct {
	up, down []int  // by node
	pending  [2]int // replicas that are not placed yet, for up and for down
	limit    int    // the lowest of a node
}

// Capacity counts what is assigned. Nodes that are down limit it only if met has their last known registrations.
func (v *View) Capacity(met ...Node) *Capacity {
	leaving := v.deletedReplicas()
	c := &Capacity{limit: math.MaxInt}
	add := func(to *[]int, id int32, limit, times int) {
		if v.Wishes[id].State != WishDecommissioned {
			*to, c.limit = append(*to, max(Vacancies(times*limit, v.Assignments.ReplicasOn(id)-leaving[id]), 0)), min(c.limit, Vacancies(limit, 0))
		}
	}
	for id, n := range v.Nodes {
		add(&c.up, id, n.MaxReplicas, 1)
	}
	for _, n := range met {
		if _, up := v.Nodes[n.Node]; !up {
			add(&c.down, n.Node, n.MaxReplicas, Overcommit)
		}
	}
	return c
}

// Take counts in so many partitions with so many replicas each, or says which limit they
// exceed. The error is an ErrInvalidPartitions.
func (c *Capacity) Take(partitions, factor int) error {
	pending := c.pending
	for i, nodes := range [][]int{c.up, c.down} {
		copies := min(factor, len(nodes))
		need, fits, all := partitions*copies, 0, -pending[i]
		for _, free := range nodes {
			fits, all = fits+min(free, partitions), all+free
		}
		if need > min(fits, all) {
			return fmt.Errorf("%w: %d partitions need %d replicas%s, and the nodes have room for %d: the limit is %d replicas a node (--max-replicas, by default one for each 512 KiB of memory); add nodes or memory, or start nodes that are down",
				ErrInvalidPartitions, partitions, need, []string{"", " on nodes that are down"}[i], max(min(fits, all), 0), c.limit)
		}
		pending[i], factor = pending[i]+need, factor-copies
	}
	c.pending = pending
	return nil
}

// TakeUnplaced counts in the partitions that exist and wait to be placed, if they fit.
func (c *Capacity) TakeUnplaced(v *View) *Capacity {
	var names []string
	for name, t := range v.Topics.All() {
		if t.Placed < t.Partitions {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for _, name := range names {
		t := v.Topics.Get(name)
		_ = c.Take(int(t.Partitions-v.EverPlaced(name, t)), int(t.ReplicationFactor)) // what does not fit is never placed
	}
	return c
}

// AssignsDeleted reports whether a deleted topic still has assignments.
func (v *View) AssignsDeleted() bool {
	for id := range v.Deleted {
		if v.Assignments.HasTopic(id) {
			return true
		}
	}
	return false
}

// deletedReplicas counts the assigned replicas of deleted topics, by node.
func (v *View) deletedReplicas() map[int32]int {
	if !v.AssignsDeleted() {
		return nil
	}
	count := make(map[int32]int)
	for _, a := range v.Assignments.All() {
		if _, deleted := v.Deleted[a.TopicID]; deleted {
			for _, r := range a.Replicas {
				count[r.Node]++
			}
		}
	}
	return count
}
