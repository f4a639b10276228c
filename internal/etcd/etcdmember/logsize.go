package etcdmember

import "go.etcd.io/etcd/server/v3/storage/wal"

// etcd allocates each log file at once, and ends the process if that fails. The file must therefore fit into
// the floor of the disk ledger. Setting this any later would race with the servers that already run.
func init() { wal.SegmentSizeBytes = min(wal.SegmentSizeBytes, 1<<20) }
