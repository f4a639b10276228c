// Package clustertime gives a node the time of day that a majority of the nodes has.
//
// A node keeps a lower and an upper bound of that time, which advance with its monotonic clock. It reads
// its peers' clocks regularly, and moves the bounds only as far as a majority requires. Deletions by age use
// the lower bound and timestamps the upper one, so neither a fast nor a slow clock makes anything expire
// early. While the node's own clock is within Tolerance of a bound, it is used unchanged.
//
// Nodes compare their clocks every 5 s. If clocks differ without a majority, the last agreed time runs on.
// If there is none, deletions use the earlier time. When a node restarts and reaches no peer, its retention
// is late by its downtime and up to ten minutes more. Elections use no time of day.
//
// # Dates in the future
//
// A segment, group offset or transactional id that a node has dated in the future ages from when its
// leader first saw that. Rewriting the date would lose data if the present time were the wrong one.
// Producers' timestamps stand, as in Kafka. To tell the two apart, a partition remembers its latest
// append time, and an offset has a client's date if that is later than its record's.
//
// # Non-obvious
//
//   - Clocks are requested, because the round trip bounds a reading's error, while a delayed broadcast
//     looks like a slow clock. The request changes nothing, so it needs no feature level.
//   - The lower bound is saved in peers.json, for a restart without peers.
//   - A node saves how far and until when its clock was behind, and adds that to older files' times.
package clustertime
