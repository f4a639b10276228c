// Package simulation runs whole clusters in a bubble of testing/synctest, where time
// passes only when everybody waits for it: an hour takes seconds. Nodes are those of
// pkg/node and etcd is a real one; network, disks and clocks are in memory and do as a
// schedule's seed says. Clients, history and checker are those of internal/torture.
//
// A seed fixes what happens to whom and when, not the order in which goroutines run: a
// violation may need several runs of its schedule. Its history is kept.
//
// What it can't do: a process that is stopped and goes on (there is one process), and
// zstd, whose coders franz-go ends outside of the bubble.
package simulation
