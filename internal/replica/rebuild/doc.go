// Package rebuild decides whether a node whose own log is corrupt can start empty, because other
// nodes have all of its data.
//
// Each of its partitions must have a leader and an in-sync majority on other nodes, under the same
// leaders for rebuildSure. The disk must have room for a second copy. If that does not hold in time,
// the node refuses to start. Two corrupt nodes both refuse, because neither counts for the other.
package rebuild
