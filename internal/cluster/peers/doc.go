// Package peers is what nodes know of each other without etcd: addresses, leaders and liveness.
//
// Its messages, like those of all other packages, are listed in package peercall, which says how to add one.
//
// Every node announces a raft group that was recovered from a lost majority to all peers every ten seconds.
//
// All nodes still watch all status keys in etcd, for health and to name leaders that they cannot reach. Four fifths of
// the remaining idle traffic are full-size probes that detect a wrong MTU.
package peers
