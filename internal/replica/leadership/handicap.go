package leadership

import (
	"slices"
)

// Conditions is what the nodes have measured of themselves. *nodehealth.Monitor implements it.
type Conditions interface {
	CutOff() bool
	InContact(peer int32) bool
	Aside(node int32) bool
	LacksStore(node int32) bool
	HasStore(node int32) bool
}

// Attach is called before Run and Drain.
func (h *Balancer) Attach(c Conditions) { h.conditions = c }

// handicaps are reasons to prefer another leader that, unlike exclusions, depend on the target: a
// leadership moves only to a node that is better off.
type handicaps struct {
	Conditions
	corrupt                   func(replica uint64) bool
	cutOff, aside, lacksStore bool            // this node
	tiered                    map[uint64]bool // the local replicas that need the store; nil if all nodes are equal
}

func (h *Balancer) findHandicaps() handicaps {
	c := handicaps{
		Conditions: h.conditions, corrupt: h.IsCorrupt,
		cutOff: h.conditions.CutOff(), aside: h.conditions.Aside(h.Self), lacksStore: h.conditions.LacksStore(h.Self),
	}
	differs := c.LacksStore
	if c.lacksStore {
		differs = c.HasStore
	}
	if slices.ContainsFunc(h.Peers.Peers(), differs) {
		c.tiered = make(map[uint64]bool)
		for _, o := range h.Replicas.Partitions() {
			if !c.tiered[o.ReplicaID] && o.Partition.Tier().Tiered() {
				c.tiered[o.ReplicaID] = true
			}
		}
	}
	return c
}

// yields reports whether a local replica should give its leadership to any node that suits.
func (c handicaps) yields(replica uint64) bool {
	return c.cutOff || c.aside || c.corrupt(replica) || c.lacksStore && c.tiered[replica]
}

// suits reports whether the replica target, on a node, should get the leadership of a local replica.
func (c handicaps) suits(replica, target uint64, node int32) bool {
	switch {
	case c.cutOff: // it can still lead if only the connections to it fail
		return !c.InContact(node)
	case c.Aside(node), c.corrupt(target):
		return false
	case !c.tiered[replica]:
		return true
	case c.lacksStore:
		return c.HasStore(node)
	}
	return !c.LacksStore(node)
}
