// Package delivery hands the records of the partitions that a node leads to the members of share groups.
//
// A window has the locks of one group in one partition. It lives for one leader epoch and one state
// epoch, so an election, a split or a reset releases its records. Every other change of a record's status
// is committed to the partition's raft log before it takes effect.
//
// # Non-obvious
//
//   - Any entry that was proposed after a fetch arrived confirms leadership, so a fetch with
//     acknowledgements usually needs no extra round trip. Many members' acknowledgements share an
//     entry, and may overtake queued batches.
//   - One sweep expires all locks. Most last milliseconds, so a timer heap would mostly add and remove
//     them.
//   - Only a last delivery needs a claim (claims.go), because only it can lose a job. The one before
//     has at most 16 records, so few get that far.
//   - Claims go to all peers and not through the coordinator, so other fetches need no message. A
//     silent peer is ignored after claimLease, because a stopped queue is worse than a shared last
//     delivery.
//
// # Lock order
//
// window.reading, Service.mu, window.mu, claims.mu, the partition's locks, waiters.mu. Nothing is committed and no
// caller's function is run under Service.mu or window.mu.
package delivery
