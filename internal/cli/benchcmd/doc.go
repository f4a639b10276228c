// Package benchcmd has the load generator, raftsman bench.
package benchcmd
