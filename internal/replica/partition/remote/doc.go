// Package remote holds the replicated record of a partition's segments in tiered storage, and the
// format of their index objects. It has no locks and never contacts a store.
//
// Each remote segment has two objects, which never change:
//
//	<cluster id>/<topic id>/<partition>/<base offset>-<id>.log     record batches
//	<cluster id>/<topic id>/<partition>/<base offset>-<id>.index   see Index
//
// A manifest has no room to list them. Each index therefore lists the earlier segments of its run,
// and the State has one summary for each run.
//
// # Non-obvious
//
//   - Ids are random, because terms cannot identify a leader: both shards of a split count through the
//     same terms.
//   - A run has up to 1,024 segments. Its summary describes the oldest, so retention needs no request
//     until something expires.
//   - There is no sparse index, because a chunk is verified whole, and so is the least that can be
//     downloaded.
//   - A counter in the topic's key fences disabling. A leader with an old view could otherwise discard
//     what was uploaded after tiering was enabled again.
package remote
