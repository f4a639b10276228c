// Package broker is what Kafka clients can ask of a node. Its Broker implements backend.Node on the
// cluster's metadata and the local replicas.
package broker
