// Package copier fetches the records of the mirrored partitions that a node leads. It needs neither etcd
// nor the controller: all progress is in each partition's raft log.
//
//	Copier    finds the partitions, and runs a router for each mirror     copier.go
//	router    reads the source's metadata, and assigns feeds to fetchers  router.go
//	fetcher   one goroutine and one client for a source broker            fetcher.go, session.go
//	feed      one partition under one local and one source leader         feed.go
//	progress  what operators see of a partition                           progress.go
//
// A feed copies only after it has checked the local log against the source (verify.go). It does so
// again after any error or new connection. Its steps name the offset that they follow and the local
// leader epoch, so those of an outdated feed are refused. After a switch, it first checks that the source
// is a copy of the local log (origin.go).
//
// # Non-obvious
//
//   - Only halts whose evidence can vanish are replicated: a truncation, a divergence, and a compacted
//     gap after too long a lag. Others end with their cause, so a wrong DNS record does not cost a new
//     copy.
//   - A source leader with a lower epoch than was seen before is not believed.
//   - A former primary compares origins, because a switch id would not serve after a forced promotion,
//     or show that a recovery has changed a log. Its lag for delete.retention.ms counts from the
//     promotion.
//   - A copied tombstone keeps its source's delete horizon. In a chain, the lags of all mirrors
//     together must stay below delete.retention.ms, but each mirror checks only its own.
package copier
