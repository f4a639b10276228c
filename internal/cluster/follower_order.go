package cluster

import "slices"

// Kafka's tools compare a partition's replicas with a plan in order. So each partition of a shard
// reports its own order of followers, which has no other effect.

// NodesOf returns the nodes of replicas, in their order.
func NodesOf(replicas []Replica) []int32 {
	nodes := make([]int32, len(replicas))
	for i, r := range replicas {
		nodes[i] = r.Node
	}
	return nodes
}

// PlacedOn reports whether replicas are on exactly these nodes, and prefer the first as their leader.
func PlacedOn(replicas []Replica, nodes []int32) bool {
	return sameButForOrder(NodesOf(replicas), nodes)
}

// OrderFollowers returns a copy of replicas in the order of nodes if they are PlacedOn those, and
// otherwise replicas itself.
func OrderFollowers(replicas []Replica, nodes []int32) []Replica {
	if !PlacedOn(replicas, nodes) {
		return replicas
	}
	return slices.SortedFunc(slices.Values(replicas), func(a, b Replica) int {
		return slices.Index(nodes, a.Node) - slices.Index(nodes, b.Node)
	})
}

// sameButForOrder reports whether two lists of distinct elements differ at most in the order after
// their first element.
func sameButForOrder[T comparable](a, b []T) bool {
	return len(a) == len(b) && (len(a) == 0 || a[0] == b[0]) && !slices.ContainsFunc(a, func(x T) bool { return !slices.Contains(b, x) })
}
