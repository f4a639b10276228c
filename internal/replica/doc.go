// Package replica manages the replicas on a node: Manager opens, closes and deletes them as the
// assignments say, Remover frees replaced ones, Compactor compacts them, and Reporter tells
// peers and etcd about them.
//
// # Earlier copies
//
// A node that has missed a split or merge closes its replica of the source, applies the whole log to
// the partitions that have left, and renames their segments into partitions/copies. It deletes a copy
// when the new shard has a state on this node, or a live leader has it on others.
//
// A recovery seeds the shard from copies if no replica with a state is left, and unused copies stay. It
// prefers those from after a recopy to longer ones. A corrupt partition becomes a copy too, so that the
// source opens, but is never a seed.
//
// A partition only moves to higher shard numbers, so any local copy in a lower one is an earlier copy.
// A record of descent in etcd would need this search anyway, after a restore of the metadata.
//
// # Non-obvious
//
//   - After an unclean recovery, terms continue 1,000 above the highest known one. The lost replicas
//     may have held further elections, and clients ignore lower epochs.
//   - A merged shard campaigns above the terms of all seals, but its first snapshot has term 1. Nodes
//     may disagree on the highest term if a topic is deleted meanwhile, and a higher one in the
//     snapshot would win elections against committed entries.
package replica
