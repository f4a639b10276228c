package partition

import (
	"errors"
	"fmt"

	"github.com/raftsman/raftsman/internal/replica/partition/producers"
	"github.com/raftsman/raftsman/internal/replica/partition/txnstate"
)

// Errors of Append and Read. Package broker maps them to Kafka's error codes.
var (
	// ErrNotLeader: this replica does not lead, or not yet; the caller must look up the leader again.
	ErrNotLeader = errors.New("this replica does not lead the partition")
	// ErrNotTaken is ErrNotLeader for a batch that was not even queued.
	ErrNotTaken = fmt.Errorf("%w: nothing was taken", ErrNotLeader)
	// ErrOtherTerm is ErrNotLeader for a batch that was meant for another term: it
	// is not stored, and never will be.
	ErrOtherTerm = fmt.Errorf("%w in the term that the batch was meant for", ErrNotLeader)
	// ErrOutOfRange: the offset is below the log start or above the high watermark.
	ErrOutOfRange = errors.New("offset is out of range")
	// ErrNotAvailable: the offset is above what this follower knows to be committed.
	ErrNotAvailable = errors.New("the offset is not known to be committed here yet")
	// ErrTooFewInSync: the batch was not stored, because of min.insync.replicas.
	ErrTooFewInSync = errors.New("too few replicas are in sync")
	// ErrTooFewCopies: the batch is committed, on fewer replicas than min.insync.replicas.
	ErrTooFewCopies = errors.New("the batch is stored on a majority, but on fewer replicas than min.insync.replicas")
	// ErrBusy: the leader's queue of writes is full.
	ErrBusy = errors.New("too much is waiting to be committed, try again")
	// ErrTooLarge: the batch exceeds max.message.bytes.
	ErrTooLarge = errors.New("batch is larger than max.message.bytes")
	// ErrInvalidRecord: the batch is well formed but not acceptable.
	ErrInvalidRecord = errors.New("record batch is invalid")
	// ErrStorage: the replica can't write its data.
	ErrStorage = errors.New("the replica's storage failed")
	// ErrClosed: the replica is closed.
	ErrClosed = errors.New("the replica is closed")
)

// Errors with which Append refuses a write because of its producer's state.
var (
	ErrOutOfOrderSequence = producers.ErrOutOfOrder
	ErrUnknownProducer    = producers.ErrUnknown
	ErrProducerEpoch      = producers.ErrEpoch
	ErrTransactionOver    = txnstate.ErrOver
	ErrEarlierTransaction = txnstate.ErrEarlierOpen
	ErrInTransaction      = txnstate.ErrInTransaction
)

// OutOfTransaction reports whether a write was refused for its producer's epoch or transaction.
func OutOfTransaction(err error) bool {
	return errors.Is(err, ErrProducerEpoch) || errors.Is(err, ErrTransactionOver) || errors.Is(err, ErrEarlierTransaction) || errors.Is(err, ErrInTransaction)
}
