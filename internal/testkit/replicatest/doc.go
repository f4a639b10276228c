// Package replicatest opens a real replica for tests of the packages above it.
package replicatest
