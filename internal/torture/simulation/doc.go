// Package simulation runs whole clusters under random faults in simulated time. The nodes are those of
// pkg/node, and etcd is real. Network, disks and clocks are in memory. The clients, the history and the
// checker are those of internal/torture.
//
// With the overlay of internal/testkit/simgo, a seed fixes the whole run, and so every byte of its history.
// Without it, the run uses testing/synctest, and a seed fixes only the settings and the choice of faults.
//
// All nodes share a process, so none can be paused.
package simulation
