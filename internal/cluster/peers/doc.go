// Package peers is what nodes know of each other without etcd: addresses, leaders and liveness.
package peers
