// Package ageing tests that a node's use of resources follows what exists, and not what has happened
// since its start. It needs Linux and the build tag ageing.
//
// # Rounds
//
// Three secured nodes with embedded etcd run in their own processes. A round creates tiered topics, a
// user, ACLs, a quota, producers, transactional ids, groups of all kinds, fetch sessions and a mirror
// under new names. It uses them through Kafka, the gateway, HTTP and the console, and deletes them or
// leaves them to expire. Peers restart between rounds, but the first node never does.
//
// To make state expire, the test shortens settings, advances Config.Clock by eight days, dates
// operations and tombstones back, and compacts etcd (expire.go).
//
// It measures the first and the third node. The heap is estimated from Go's profile, logs may fill up
// to their limits, and the audit log is discarded. The bytes read at a start are checked, while its
// duration is only reported.
package ageing
