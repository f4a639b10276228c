// Package health says what is wrong with a cluster, and what to do about it.
//
// Partitions and Nodes put together what the metadata and the nodes' pings say
// of each partition and node; Assess turns that and the asked node's own state
// into findings, worst first. All are pure functions: no clock, no network, no
// log, and the same answer for the same input. They see the cluster as the node
// does that was asked: a node which is cut off calls the others away.
//
// A Mask hides the names that a reader may not describe. Every route applies it to what it takes from here.
//
// A finding's Kind is for programs and does not change; docs/operations/troubleshooting.md
// lists all kinds, with their severity and what to do.
//
// # Non-obvious
//
//   - Text must name a group as group "NAME", and a topic as topic NAME or NAME/0. Elsewhere a Mask
//     leaves plain words and numbers alone, because the gap would reveal the name. The causes of
//     mirrors are the exception, since a source words them freely.
//   - An etcd member without a connection is only informational, because scripts rely on "healthy"
//     while one is stopped.
package health
