// Package record reads, checks and writes Kafka record batches (magic 2). It does no I/O.
//
// # Format
//
// A [Batch] has the same encoding on the wire, in raft entries and in segment files: a big-endian
// header, and a body of records that may be compressed as a whole.
//
//	header   i64 base offset | i32 length | i32 leader epoch | i8 magic | u32 crc32c |
//	         i16 attributes | i32 last offset delta | i64 base timestamp | i64 max timestamp |
//	         i64 producer ID | i16 producer epoch | i32 base sequence | i32 record count
//	record   length | i8 attributes | timestamp delta | offset delta | key | value |
//	         header count | key and value of each header
//
// A record's lengths, deltas and count are zigzag varints. Each key and value follows its length, which
// is -1 for null. The CRC covers everything after itself, so a partition assigns the base offset and
// the leader epoch without recomputing it.
//
// # Produced and stored batches
//
// [Batch.Admit] is strict: it accepts from a producer only what every Kafka client can read.
// [Batch.ValidateStored] and [Records] are lenient, because they must accept whatever an earlier version
// stored, and batches from which a [Cleaner] has removed some or all records.
//
// # Decompression budget
//
// The process shares a fixed number of decompression buffers, and a call blocks until one is free.
// Callbacks run while the buffer is held. They must copy the bytes that they keep, and must not
// decompress another batch, which could deadlock. A reader that may block between records calls
// [Uncompressed] first.
package record
