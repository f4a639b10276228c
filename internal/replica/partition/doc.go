// Package partition replicates partitions with raft, stores their records and serves reads.
//
// A raft group holds one or more partitions. One node's replica of it is a [Machine]: a [Solo] holds
// exactly one partition, and a [Shard] holds many. They differ in the format of their entries and
// manifests, and share everything else:
//
//	Partition   one partition's state and reads; applies one command   partition.go, read.go, apply*.go
//	group       joins raft, and proposes entries while it leads        group.go, propose.go
//	appender    validates a partition's writes and responds to them    append.go, check.go
//	Queue       decides which writes share an entry                    queue.go
//	maintainer  decides retention, compaction and expiry               maintenance.go
//	snapshot    makes segments and a manifest durable                  snapshot.go
//	stager      fetches a leader's segments in a snapshot transfer     stage*.go
//	Compactor   carries out compactions                                compact.go
//	Storage     verifies and repairs segments                          storage.go, repair.go
//	Restorer    fills an empty partition from a backup                 restore.go
//	Tier        moves segments to tiered storage                       tier*.go
//	Mirror      stores the batches of another cluster's partition      mirror*.go, recopy.go
//	Shares      stores what share groups have acknowledged             shares.go
//
// # The write path
//
// [Partition.Append] validates a batch and queues it. The leader gathers queued writes into raft
// entries of up to about 1 MiB, with a few in flight. Once an entry is committed, each replica's
// ApplyBatch passes its commands to Partition.apply, which drops duplicates (package producers),
// tracks transactions (package txnstate), assigns offsets and appends to the segments (package
// seglog). Partition.publish then raises the high watermark, and the leader responds.
//
// All replicas reach the same state, byte for byte, segments included. So apply reads no clock and
// no configuration: the time, the log start and the segment size come from the leader, in commands.
//
// # Entries
//
// An entry's data is its record batches, back to back. Commands are in raft's Extensions, so that
// a large batch need not be copied. Fixed-size integers are big endian. A Solo's entry has one command:
//
//	u8 version (1) | u8 kind | i64 leader's time in ms | i64 arguments | steps
//
// kinds.go declares the kinds with their arguments and feature levels. An unknown kind stops the
// replica, so a leader proposes a kind only once the cluster has its feature level. Only kind 17 has
// steps, one for each write:
//
//	u8 1 (the next batch)       | i64 transaction number, or 0
//	u8 2 (commit) or 3 (abort)  | i64 transaction number | i64 producer | i16 epoch | i32 coordinator epoch
//
// Kind 18 has a remote.Change instead, and kind 19 a MirrorStep, as JSON. Kind 20 has share.Changes.
//
// A Shard's entry can have commands for many partitions, each known by its slot:
//
//	u8 version (2) | u8 kind | i64 time in ms | by kind:
//	kind 1 items        n × { slot | kind | length, arguments | bytes of the entry's data }
//	kind 2 epoch start  –                           for all partitions
//	kind 3 reached      i64 epoch, i64 generation
//	kind 4 add          n × { slot | length, topic id | length, topic | partition | segment bytes }
//	kind 5 seal         new shard | length, plan | n × { slot | length, topic id | length, topic | partition }
//
// Numbers without a type are unsigned varints. An item for an empty or sealed slot (handover.go)
// is refused, and the addition of a slot that was ever used is ignored. A Solo that joins a shard
// has one such entry too: a seal without partitions.
//
// # Snapshots
//
// A raft snapshot holds no records. It is a JSON [Manifest], which has the replicated state and lists
// the segments with lengths and checksums, or a [ShardManifest] with one for each partition. It is
// written after its segments are fsynced. At a start the segments are truncated to the manifest, and
// raft replays the rest. A follower that is too far behind first fetches the segments that it lacks,
// and then installs the leader's manifest. A Solo requests a file by its base offset, and a Shard by
// its position in the manifest.
//
// # Compaction
//
// The leader decides when and how far a log is compacted (compactplan.go). Each replica carries the
// decisions out in order, in the background, on sealed segments, so all end with the same files at
// different times. Pending compactions are in the manifest. Tombstones go delete.retention.ms after
// the last replica has removed the values before them (grace.go). A backup keeps the leader from
// deciding until it has read the log (compact_hold.go).
//
// # Mirrors
//
// Mirroring is separate from a restore, which suspends compaction and is hidden from backups. Its state
// only rises: by generation, and within one from sealed to mirrored to promoted. In generation 0 only
// an empty partition begins mirroring.
//
// The source's producer ids never enter the deduplication state, or a local producer with an equal id
// would have new records dropped as duplicates. A promotion aborts open transactions, so that such a
// producer cannot commit them.
//
// A sealed partition still acknowledges the retry of a stored batch, and lets its open transactions
// continue. A cancelled switch keeps the local producers, and the next promotion or a divergence
// forgets them. A reversal keeps only the start offsets of share groups, and the mirror brings their
// finished offsets back.
//
// # Non-obvious
//
//   - A new leader serves no read before the epoch start of its term is applied: its high watermark
//     may be lower than what clients have seen.
//   - The log start is state.tiers.Start. The start of the seglog.Log is the local start, and a full
//     follower raises it ahead of its entries, so apply must not read it.
//   - An unknown producer must begin at sequence 0, or repeat its batch (producers.Refused).
//     Otherwise the second of two batches in flight could be stored after the first was lost.
//   - The segments are opened by the first Restore or, if raft has no snapshot, by the first entry.
//     Opening them empty while a manifest exists would delete them.
//   - An entry that cannot be applied breaks the whole replica: it applies nothing more and takes
//     no snapshot, so the raft log keeps everything.
//   - A shard's partition has no file that names it, and no directory until its first write. Either
//     would cost an fsync while its neighbours wait. A deleted one's directory is renamed to a marker,
//     which works on a full disk. The marker stays until a durable manifest lacks the partition.
//   - A request wakes each shard's proposer once, after its last batch or at 1 MiB. It does not lock
//     the proposer out, because slow validation would stall its neighbours.
//   - A slow leader does not write a retried batch again.
//
// # Lock order
//
// The state machine's stageMu, Shard.applyMu, Partition.applyMu, Partition.mu, Queue.mu. None is
// held while waiting for raft.
package partition
