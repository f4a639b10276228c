package peers

import (
	"github.com/raftsman/raftsman/pkg/replication"
)

// The kinds of messages between nodes that belong to no raft group. The numbers are part of
// the protocol. All but Echo, ResendLeaders and DeadLetters have JSON bodies.
const (
	kindLeaders   = byte(replication.KindUser + 0)  // one way: which partitions a node leads
	kindEcho      = byte(replication.KindUser + 1)  // is the node there
	kindAddress   = byte(replication.KindUser + 2)  // one way: the node's registration
	KindHolds     = byte(replication.KindUser + 8)  // one way: replicas that a node has and no assignment names
	KindVerify    = byte(replication.KindUser + 9)  // progress, digests and checksums of a replica
	KindSegment   = byte(replication.KindUser + 10) // part of a segment, answered with its bytes
	KindRepair    = byte(replication.KindUser + 11) // repair a segment
	KindCorrupt   = byte(replication.KindUser + 12) // one way: which replicas of a node are corrupt
	KindRecovered = byte(replication.KindUser + 16) // one way: partitions that were recovered from a lost majority
	kindWhoLeads  = byte(replication.KindUser + 17) // who leads these partitions
	KindDisk      = byte(replication.KindUser + 18) // one way: a node's disk and condition
	KindHeld      = byte(replication.KindUser + 19) // which replicas of a partition are on the disk
	KindDeletion  = byte(replication.KindUser + 23) // has a shard removed these partitions of a deleted topic
	KindSessions  = byte(replication.KindUser + 24) // one way: the sessions of consumer groups

	KindTransactionQuestion = byte(replication.KindUser + 25) // one way: an enlistment or a marker
	KindTransactionAnswer   = byte(replication.KindUser + 26) // one way: the answer to one

	KindProbeStore  = byte(replication.KindUser + 39) // does the node's tiered storage have these segments
	KindUploadAgain = byte(replication.KindUser + 40) // upload a lost segment again

	KindCopies = byte(replication.KindUser + 44) // does the node still have its files

	KindLag = byte(replication.KindUser + 27) // what follows these committed offsets

	KindCount = byte(replication.KindUser + 57) // how many records would these limits delete

	KindClients = byte(replication.KindUser + 58) // list or disconnect the node's clients

	KindClock = byte(replication.KindUser + 37) // what time does the node have

	kindLeaderDigest  = byte(replication.KindUser + 28) // one way: a digest of what a node leads
	kindResendLeaders = byte(replication.KindUser + 29) // one way: a request for everything that a node leads

	KindShareQuestion = byte(replication.KindUser + 33) // one way: a coordinator's commands or queries for share groups' partitions
	KindShareAnswer   = byte(replication.KindUser + 34) // one way: the answer to one
	KindShareClaims   = byte(replication.KindUser + 55) // which members of share groups a node reserves for last deliveries
	KindDeadLetters   = byte(replication.KindUser + 35) // a batch for a partition of a dead-letter topic
	KindLetterRoute   = byte(replication.KindUser + 63) // where do a group's dead letters go, by the node's metadata
	kindRevision      = byte(replication.KindUser + 36) // which revision of the metadata does the node have

	KindMirrorProgress = byte(replication.KindUser + 30) // how far the partitions that a node leads are copied
	KindMirrorRecopy   = byte(replication.KindUser + 50) // describe or empty halted partitions
	KindMirrorOffsets  = byte(replication.KindUser + 31) // group offsets from a mirror's source, for their coordinator
	KindMirrorRequest  = byte(replication.KindUser + 32) // an operator's question about mirrors
)
