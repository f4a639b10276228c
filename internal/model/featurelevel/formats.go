package featurelevel

// These are the stored formats: where each is specified below internal, its versions, and what happens if the data is
// newer than the reader.
//
//   - Write-ahead log (storage/wal/DESIGN.md): 2. The node does not start.
//   - Manifest log (storage/manifest/doc.go): RMANIF02. The node does not start.
//   - Partition manifest (replica/partition/manifest.go): the lowest that fits: 2 with compaction, 3 during a restore,
//     4 with pending tombstones, 5 with transactions, 6 with a seal, 7 with tiers, 8 with a mirror, 9 with share
//     groups, 10 after a switch has sealed it, a recopy or a redrive, 11 with dropped jobs. The replica is not opened.
//   - Index of a remote segment (replica/partition/remote/index.go): RSRX 1. The segment is not read.
//   - Shard manifest (replica/partition/shard_manifest.go): 101. The replica is not opened.
//   - Raft entries (replica/partition/doc.go): 1, and 2 for shards (level 5) and merges (level 6). Each kind
//     (replica/partition/kinds.go) has a feature level. Switches, redrives, counts of dropped jobs and copied
//     acknowledgements need level 7, and the offsets of dropped jobs level 9. The replica stops at the entry.
//   - Segments and indexes (storage/seglog/doc.go): Kafka's batch format 2; 1. The index is rebuilt.
//   - Peer protocol (raftnet/doc.go) and its message kinds (raftnet/peercall/kinds.go): negotiated. Unknown kinds
//     are refused.
//   - Group records (coordinator/group/doc.go): Kafka's; those of KIP-848 groups need level 4, and those of share
//     groups level 6. From level 7, a tagged field says who has set an offset of a mirrored topic. The record or field
//     is skipped.
//   - Transaction records (coordinator/txn/record.go) and markers (record/transaction.go): Kafka's, with further
//     fields. The record is skipped.
//   - Schema registry (registry/catalog/catalog.go): 1, from level 8. The registry responds with 503, and health says
//     why.
//   - etcd values (cluster/doc.go): 1, in meta. The node refuses the format. Unknown keys are kept.
//   - The embedded etcd's data (cluster/etcdmember/version.go): that of etcd 3.6, and of 3.7 from level 9. The node does
//     not start.
//   - Backups (backup/format.go): 1; 2 with transactions; 3 for encrypted locations; 4 with share groups. They are
//     refused.
//   - Torture histories (torture/history/history.go): 1. They are refused.
