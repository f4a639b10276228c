// Package etcdmember runs a member of etcd in a node's process, for clusters that were
// made without one (--bootstrap): the first node makes it, the next two nodes
// extend it as learners and are promoted, all others are its clients.
//
// # On disk
//
// membership.json in the data directory says which cluster the node belongs to, how
// to reach its etcd, and whether it has a member of it; etcd's own data is in etcd/
// beside it. The file is written before what it tells of begins:
//
//   - "making": etcd/ is a first node's that is not open to anybody. A start
//     removes both.
//   - "open": the node belongs to that cluster for good. It never makes another one,
//     whatever it finds or does not find on the network.
//
// membership.lock keeps a second process away.
//
// # Non-obvious
//
//   - A member that has its data restarts from it, unless it runs elsewhere or the others
//     know a later state of it (rollback.go): it may be a copy. It does not wait for
//     members that are down.
//   - A member's name is made with etcd/. If that is lost, the member of that name is the
//     node's former self, and is removed before a new one is added. The name is in etcd too,
//     for a node that comes back under its id with an empty directory. One of another name
//     at this node's address stays: its node may be back at another address.
//   - A learner answers no clients, so its endpoint is used once it was promoted.
//   - etcd takes one learner at a time: the third node waits until the second was
//     promoted. A lock in etcd keeps two nodes from both being the third.
//   - etcd's storage format follows the feature level, not the binary (version.go).
//   - A silent member is never removed automatically.
//
// # Denied members
//
// The member of a node in the deny file loses its vote and is removed, with two exceptions:
//
//   - If half of the members or more are denied, they vote until they are removed, because the removal
//     needs their votes.
//   - A node that restarts can exchange messages with a denied member until it has seen that member's
//     certificate.
package etcdmember
