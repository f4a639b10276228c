// Package tierstore ties an object store to a cluster. It proves that all nodes have the same store,
// detects clones of the cluster that use it too, and removes the objects of deleted topics.
//
//	every node   reads the marker, and registers its id      marker.go, watch.go
//	every node   probes the store while a node lacks it      access.go
//	every node   repeats requests that fail on some node     trials.go
//	controller   writes the marker, and records its readers  establish.go
//	controller   purges the prefixes that tombstones name    purge.go
//	every node   writes and lists signs                      signs.go, signer.go
//	every node   allows or holds each deletion               gate.go
//
// The marker is the object <cluster id>/store. It holds a random UUID as text, which etcd has too
// (cluster.TieredStorage).
//
// # Signs
//
// A sign is the object <cluster id>/signs/NUMBER-TOKEN-RANDOM[.reply], whose text is only for people. A node
// records it in etcd (cluster.StoreSigns) before it writes it, so a sign that etcd does not know is foreign,
// whatever its age. Signs need featurelevel.Evidence.
//
//   - Nodes draw a sign when they start and stop, and every ten minutes while they change the store.
//   - The watcher, which is the registered node with the lowest id and the right marker, polls the signs. It
//     writes the newest again if that is missing. The next node polls too, and the others list the
//     signs when the key changes.
//   - A node that finds a foreign sign records that, and replies with a new sign. Only an operator's claim
//     clears the record. A reply needs no reply from a cluster that has stopped deleting too.
//   - A node deletes once a sign from after its start, and after the last claim, has had no reply for
//     replyWait. Each deletion also needs a recent listing.
//
// # Non-obvious
//
//   - Only the process that drew an id writes it. Otherwise successive controllers could give the same
//     id to their private directories.
//   - Stores have no reliable conditional write, so a former controller's marker can land late. An id is
//     therefore in etcd before it is written, and one that supersedes another also gets the object
//     <cluster id>/store-<id>. That object counts if the marker has another id.
//   - The controller's work runs outside its term's goroutine, so a hung mount delays no election.
//   - Signs are numbered above all that the store has. A cluster remembers only 16, and takes lower
//     numbers for its own past, which an older copy of the store can bring back.
//   - A record of signs on each disk would take every reverted disk for a clone. Swapping it in etcd
//     also proves that the view was current. So a node that starts without etcd deletes nothing.
//   - A claim names a sign, so it cannot approve a later conflict.
package tierstore
