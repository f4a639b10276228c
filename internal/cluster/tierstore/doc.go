// Package tierstore ties an object store to a cluster. It proves that all nodes have the same store,
// and removes the objects of deleted topics.
//
//	every node   reads the marker, and registers its id      marker.go, watch.go
//	controller   writes the marker, and records its readers  establish.go
//	controller   purges the prefixes that tombstones name    purge.go
//
// The marker is the object <cluster id>/store. It holds a random UUID as text, which etcd has too
// (cluster.TieredStorage).
//
// # Non-obvious
//
//   - Only the process that drew an id writes it. Otherwise successive controllers could give the same
//     id to their private directories.
//   - Stores have no reliable conditional write, so a former controller's marker can land late. An id is
//     therefore in etcd before it is written, and one that supersedes another also gets the object
//     <cluster id>/store-<id>. That object counts if the marker has another id.
//   - The controller's work runs outside its term's goroutine, so a hung mount delays no election.
package tierstore
