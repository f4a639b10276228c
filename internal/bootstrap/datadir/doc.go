// Package datadir locks a node's data directory, and checks that it is whole and whose it is.
//
// # A separate write-ahead log
//
// Both directories hold the node's identity and a token that is new for each move. A move between two
// WAL directories goes through the data directory, which costs a second copy and saves a third
// protocol.
//
// Peers detect a reverted disk by the log's position. That misses a reverted data directory beside a
// current log, and a node without peers. So both directories also hold a counter, which rises at each
// start and stop, and twice a second while the log is written. A copy from the last second before a
// crash passes, and is left to the peers. The counter's fsync also reveals a hung data disk.
//
// A missing log never starts a rebuild by itself, because the usual cause is a device that is not
// mounted yet.
package datadir
