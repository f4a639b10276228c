// Package ageing tests that a node's use of resources follows what exists, and not what has happened
// since its start. It needs Linux and the build tag ageing. docs/internals/testing.md describes the method.
package ageing
