// Package simulation runs whole clusters under random faults in simulated time. The nodes are those of
// pkg/node, and etcd is real. Network, disks and clocks are in memory. The clients, the history and the
// checker are those of internal/torture.
//
// With the overlay of internal/testkit/simgo, a seed fixes the whole run, and so every byte of its history.
// Without it, the run uses testing/synctest, and a seed fixes only the settings and the choice of faults.
//
// All nodes share a process, so none can be paused.
//
// Under testing/synctest, the package tells the runtime that a goroutine is idle while it waits for a
// mutex. That needs -checklinkname=0, and is the reason for the build tag.
//
// Seeds 1, 5, 9 and so on use all faults, and one shard per node, so that moves and transfers split
// them. The others choose some faults and actions, and extreme settings (variant.go). Share group
// workers use a Kafka gateway for a third of their connections.
package simulation
