// Package rebuild decides whether a node whose own log is corrupt can start empty, because other
// nodes have all of its data.
package rebuild
