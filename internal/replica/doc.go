// Package replica manages the replicas on a node: Manager opens, closes and deletes them as the
// assignments say, Remover frees replaced ones, Compactor compacts them, and Reporter tells
// peers and etcd about them.
package replica
