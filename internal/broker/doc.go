// Package broker is what Kafka clients can ask of a node. Its Broker implements kafka.Backend on the
// cluster's metadata and the local replicas.
package broker
