// Package iosched paces the background work on a volume, so that the write-ahead log goes first. It needs no
// knowledge of the volume's limits: work that follows the log runs at a multiple of the log's rate, and the
// rest at the highest rate that leaves the latency of writes alone. ADR 68 has the argument.
//
// # The governor
//
// It compares two latencies with their baselines: commits as a leader, and appends as a voting
// follower. It halves the rate if either has risen by half plus 1 ms, and otherwise adds a tenth. The
// baseline is measured at MinBulkRate, because an empty node has no latency from before its rebuild.
//
// A move passes the schedulers of both nodes, so the slower one decides without a message. Each file
// that it receives counts as 1 MiB of repair for its syncs, without which producers' p99 is two thirds
// higher. Only the sender paces catching up, because a limit at the receiver would override the
// sender's setting.
//
// Compaction shares the governor's rate with scrubbing, catching up and uploads. On top of that it gets four
// times what compacted partitions receive, even if latency has risen, because they would otherwise fill the
// disk. Writes to other partitions earn it nothing.
//
// # Non-obvious
//
//   - An explicit --rebalance-rate, or 0 for --catchup-rate or --compaction-rate, replaces the
//     scheduler, because operators set those to hurry.
//   - Nothing paces consumers' reads, the entries that the log copies forward, or a follower that would
//     otherwise never catch up.
//   - Snapshots sync file by file, because syncfs writes the metadata of all grown files at once. They
//     stop waiting after 30 s, when space is short, and for a split, a shutdown or an urgent eviction.
//     A move or a follower waits for them.
//   - A node has one scheduler even with --wal-dir, because a second would need the same signals.
package iosched
