// Package nodehealth measures a node's disk, links and replicas, and exchanges the results with its peers.
//
// # Minority and cut off
//
// After 5 s without contact with half of the running nodes or more, a node is in a minority. A peer that it
// has seen stop does not count. The node serves what it can, closes the Kafka connections that it cannot
// help, and adds Raftsman-Minority to HTTP responses.
//
// A node is cut off, and unready, if more than half are missing, and either it has no etcd, or etcd shows
// that the missing nodes still lead. It still answers admin requests, because it may be the only survivor.
// The survivor of a quorum loss without etcd can be unready too.
//
// # Stepping aside
//
// A node steps aside for one of these causes:
//
//   - It has missed a change in etcd that a serving peer has had for 5 s, or for 20 s if it is connected to
//     etcd. Topics, placements, settings, users, ACLs and quotas count.
//   - A call to its file system has not returned for 20 s, or has waited 3 s for a descriptor or for kernel memory.
//   - For 15 s, new connections between it and all other nodes have failed, while at least two of those can
//     connect to each other.
//
// It does so only while at least as many others serve without such a problem. So an outage of etcd for all
// nodes moves no clients, unless a few nodes had missed a change before it.
//
// Once it leads nothing, the node closes its Kafka ports and connections. If it cannot get them back, it stays
// aside until it can. A node that has missed a change, or has lost etcd while others have not, answers
// LEADER_NOT_AVAILABLE for topics that it does not know.
//
// A controller that steps aside lets its lease expire, so that another node takes over. So does one that
// alone cannot read or write etcd.
//
// # Which nodes are listed as brokers
//
// A node tells its peers when it closes its Kafka ports: because it has stepped aside, its disk hangs, or it
// stops. They pass that on, for a peer that does not hear it. A node that was seen to end is unlisted once its
// last report is stale. Without etcd, a majority also unlists a node that nobody has reached for a lease's time.
// An unlisted node is an offline replica, and is named as no leader, coordinator or controller.
//
// A node that starts is listed once it is connected to its peers. Its port is open by then, and clients wait
// there for a few seconds at most.
//
// # The last space on a disk
//
// docs/reference/limits.md has the thresholds. Below a quarter of the minimum, the node's coordinators, and those that
// need it for a majority, refuse writes. Consumers can still join until joins have written 32 KiB to a partition of
// __consumer_offsets. In the last 4 MiB, records wait in memory and in the write-ahead log. The node releases a
// reserve of up to 8 MiB, and removes expired segments without writing.
//
// Records that are not in their segments yet, and the rest of a snapshot transfer, count as used space. Before
// leaders on other nodes refuse records, they slow down a burst that might not fit.
package nodehealth
