// Package partition is one replica of one partition: it takes batches in,
// replicates them, keeps the state that they build, and serves reads.
//
// # A batch's way
//
// A partition has a raft group to itself (solo.go), or is a member of a Shard.
// Append checks a batch (check.go) and queues it. While this replica leads, the
// group's proposer (propose.go) gathers what is queued into one raft entry of up to
// about 1 MiB, with a few entries in flight. When raft has committed an entry,
// ApplyBatch (apply.go) drops duplicates of idempotent producers
// (producers.go), assigns base offsets, hands the batches to the segments
// (internal/storage/seglog) and advances the high watermark. The proposer's completer
// then answers each producer. Read (read.go) serves what lies below the high
// watermark.
//
// # Entries
//
// The batches of an entry are the entry's data, back to back, as they came in;
// what we add is in raft's Extensions, so that a single batch is never copied:
//
//	u8 version (1) | u8 kind | i64 time in ms, from the leader's clock | by kind:
//	kind 1 batches        –                    data: record batches
//	kind 2 epoch start    i64 segment bytes    the first entry of a leader's term
//	kind 3 log start      i64 offset           retention, DeleteRecords
//	kind 4 reached        i64 epoch, i64 generation of the assignment
//	kind 5 expire         i64 time in ms       forget producers idle since then
//	kind 6 segment bytes  i64                  a changed topic configuration
//	kind 7 term batches   i64 term             data: record batches, void in another term
//	kind 8 roll           i64 base offset      seal the active segment, if it begins there
//	kind 9 compact        i64 offset up to which, i64 ms that new tombstones stay
//	kind 10 refill begin  i64 token, i64 offset   an empty partition begins there
//	kind 11 refill        i64 token               data: record batches with their offsets
//	kind 12 refill end    i64 log start, i64 next offset
//	kind 13 ordered batches  –                    kind 1; unknown producers begin at sequence 0
//	kind 14 resumed batches  –                    kind 1; unknown producers begin anywhere
//	kind 15 compact with grace                    kind 9; tombstones also wait for kind 16
//	kind 16 compacted     i64 compaction, i64 ms  all replicas have carried it out
//	kind 17 transactions i64 term or 0, i64 rule for unknown producers, steps
//
// A step of kind 17 is u8 1 and the i64 number of the next batch's transaction, or 0; or a
// marker: u8 2 (commit) or 3 (abort), i64 number, i64 producer, i16 epoch, i32 coordinator epoch.
//
// A program that meets a kind which it does not know stops the replica. A new kind is
// proposed only where the cluster's level (Config.Level, internal/featurelevel) says that all
// nodes know it.
//
// Integers are big endian.
//
// # Shards
//
// The entries of a shard carry the commands of many partitions, each known by its slot:
//
//	u8 version (2) | u8 kind | i64 time in ms | by kind:
//	kind 1 items        n × { slot | kind from above | length, arguments | bytes of the entry's data }
//	kind 2 epoch start  –                           for all members
//	kind 3 reached      i64 epoch, i64 generation
//	kind 4 add          n × { slot | length, topic id | length, topic | partition | segment bytes }
//	kind 5 seal         new shard | length, plan | n × { slot | length, topic id | length, topic | partition }
//
// Numbers without a type are unsigned varints. An item for a slot without a member, or with a sealed
// one (shard_split.go), is void, and so is the addition of a slot that was used.
// A shard's manifest has those of its members
// (shard_manifest.go), and is installed whole or not at all (shard_stage.go).
//
// # Determinism
//
// All replicas apply the same entries and reach the same state, byte for byte,
// segments included. So apply reads no clock and no configuration: time, the
// log start and the size of segments come in entries, from the leader.
//
// # Compaction
//
// The leader decides when a log is compacted, and up to where (compactplan.go);
// the entry that says so only notes it. Each replica carries out what was noted,
// in order, in the background (compact.go), on segments that are sealed and so
// the same everywhere: replicas end with the same files, at different times. What
// was noted and not carried out yet is in the manifest. Tombstones go
// delete.retention.ms after the last replica has removed the values before them (grace.go).
// A backup keeps the leader from deciding until it has read the log (compact_hold.go).
//
// # Transactions
//
// A transactional batch carries its transaction's number, which the coordinator gives out only
// after it has durably added the partition. The first batch opens the transaction, and its marker
// records the number as finished, even if no batch came. A batch of a finished number is refused,
// so the log's order settles every race, and no transaction stays open (transactions.go). Readers
// get the aborted ones from an index (aborted.go).
//
// # Refill
//
// An empty partition is filled from a backup (restore.go): it begins at the first
// offset of the backup, takes batches at the offsets that they carry, gaps included,
// and nothing else, and at the end gets its log start and next offset. Meanwhile it
// is read as any other. The token says which backup it is, so that whoever was
// interrupted goes on, and nobody fills in something else. Leader epochs are those
// of the group that it is filled into. Of producers nothing is remembered.
//
// # Manifests
//
// A raft snapshot of a partition is a manifest (manifest.go): segments with
// lengths and checksums, log start, epochs, the last five batches of each
// producer, the assignment reached. It is written once the segments it names
// are fsynced. A start cuts the segments to the manifest, and raft replays the
// rest. A follower that is too far behind stages segments first (stage.go).
//
// # Non-obvious
//
//   - A new leader answers nothing before the epoch start of its term was
//     applied: its high watermark may be behind what clients have seen.
//   - An unknown producer begins at sequence 0, or where it insists (resume.go).
//     Accepting any sequence would let the second of two batches in flight
//     in, when the first was lost with its leader.
//   - The segments are opened by the first Restore or, if raft has no snapshot,
//     by the first entry. Opening them empty beside a manifest would delete them.
//   - A failed append to the segments leaves the replica broken: it applies
//     nothing more and takes no snapshot. The log still holds everything.
//
// # Lock order
//
// stageMu before applyMu before mu before queueMu; none is held while raft is called.
// A shard's stageMu and applyMu come before those of its members.
package partition
