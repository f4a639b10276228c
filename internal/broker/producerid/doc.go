// Package producerid hands out the ids of idempotent producers, from blocks that etcd allocates and
// that are kept on disk for outages of etcd.
package producerid
