// Package rollback compares a node's disk with what etcd has seen of it, and guides the recovery
// of a disk that was rolled back.
package rollback
