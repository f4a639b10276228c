// Package kubernetes tests the Helm chart on a real one-node Kubernetes, which run.sh starts. It needs
// the build tag kubernetes. docs/internals/testing.md describes the scenarios.
package kubernetes
