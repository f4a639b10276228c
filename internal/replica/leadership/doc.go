// Package leadership transfers leaderships: back to preferred leaders, and away from a node that stops,
// is excluded, is cut off, lacks tiered storage, cannot read a segment or has stepped aside.
//
// # Stepping aside
//
// A node steps aside only for nodes that are better off (ADR 61).
//
//   - A node without the store transfers only to one that has read the marker for 14 s without a failure. Silence is no
//     evidence, because nodes notice an outage at different times. A node state in etcd would also affect placement,
//     and partitions that are not tiered.
//   - The marker proves little about other requests. A node also counts as without the store if a request fails there
//     and succeeds elsewhere.
//   - A full node is unready only while a ready peer has room. Equal disks fill together, and a load balancer without
//     endpoints would keep out the commands that free space. A node whose disk hangs is unready whatever the others do,
//     because it serves nothing.
//   - Without peers and etcd, a node assumes a network split unless the peers' ports show that they have stopped,
//     because only then do clients have a better node. Only the probes for load balancers depend on that: a start that
//     waited for peers could block a whole cluster.
//   - What a node cannot tell is neither a veto nor an answer. A failed probe of the store abstains from an eviction,
//     and a segment that cannot be read counts as corrupt, whatever the error.
//   - A node with outdated metadata or a hanging file operation closes its Kafka ports once it leads nothing, and the
//     others stop listing it. Less is not enough: franz-go keeps a coordinator that accepts connections, librdkafka
//     keeps a bootstrap node that answers, and tools such as kcat give up at the first retriable error. Forwarding
//     the request to a peer would need a new message and feature level.
//   - A controller steps aside by letting its lease expire, because it may be unable to resign. It does so only while
//     all its peers are registered, so an outage of etcd's writes costs one lease.
package leadership
