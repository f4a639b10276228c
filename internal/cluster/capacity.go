package cluster

import "fmt"

// Overcommit times Node.MaxReplicas is the most that a node opens. It can be over its limit because of
// an operator's moves or an earlier release, or because it has less memory than before.
const Overcommit = 2

// Capacity is how many more replicas the registered nodes may be given (Node.MaxReplicas).
type Capacity struct {
	free      []int // by node
	unlimited int   // nodes without a limit
	pending   int   // replicas that are not placed yet
	limit     int   // the lowest of a node
}

// Capacity counts what is assigned.
func (v *View) Capacity() *Capacity {
	held := make(map[int32]int)
	for _, a := range v.Assignments.All() {
		if _, deleted := v.Deleted[a.TopicID]; !deleted {
			for _, r := range a.Replicas {
				held[r.Node]++
			}
		}
	}
	c := new(Capacity)
	for id, n := range v.Nodes {
		switch {
		case v.Wishes[id].State == WishDecommissioned:
		case n.MaxReplicas <= 0:
			c.unlimited++
		default:
			c.free = append(c.free, max(n.MaxReplicas-held[id], 0))
			if c.limit == 0 || n.MaxReplicas < c.limit {
				c.limit = n.MaxReplicas
			}
		}
	}
	return c
}

// Take counts in so many partitions with so many replicas each, or says which limit they
// exceed. The error is an ErrInvalidPartitions.
func (c *Capacity) Take(partitions, factor int) error {
	factor = min(factor, len(c.free)+c.unlimited) // the rest is for nodes that are away
	fits, all := c.unlimited*partitions, 0
	for _, free := range c.free {
		fits, all = fits+min(free, partitions), all+free
	}
	if c.unlimited == 0 {
		fits = min(fits, all-c.pending)
	}
	if need := partitions * factor; need > fits {
		return fmt.Errorf("%w: %d partitions need %d replicas, and the nodes have room for %d: the limit is %d replicas a node (--max-replicas, by default one for each 512 KiB of memory); add nodes or memory",
			ErrInvalidPartitions, partitions, need, max(fits, 0), c.limit)
	}
	c.pending += partitions * factor
	return nil
}

// TakeUnplaced counts in the partitions that exist and wait to be placed, if they fit.
func (c *Capacity) TakeUnplaced(v *View) *Capacity {
	for _, name := range v.TopicNames() {
		if t := v.Topics.Get(name); t.Placed < t.Partitions {
			_ = c.Take(int(t.Partitions-v.EverPlaced(name, t)), int(t.ReplicationFactor)) // what does not fit is never placed
		}
	}
	return c
}
