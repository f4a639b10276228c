// Package clustercmd has the commands that operate a cluster through its HTTP API: cluster, node,
// partition and ops.
package clustercmd
