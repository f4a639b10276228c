package partition

import (
	"errors"
	"fmt"
)

// Errors of Append and Read. internal/kafka gives each its code.
var (
	// ErrNotLeader: this replica does not lead, or not yet; ask for the leader again.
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
	// ErrOutOfOrderSequence: a batch of an idempotent producer leaves a hole, or is older
	// than those that are remembered.
	ErrOutOfOrderSequence = errors.New("sequence number is out of order")
	// ErrUnknownProducer: the batch is not the first of its producer, of which nothing is
	// stored. It is taken when it is sent again (resume.go).
	ErrUnknownProducer = errors.New("the partition does not know this producer")
	// ErrTooFewInSync: the batch was not stored, because of min.insync.replicas.
	ErrTooFewInSync = errors.New("too few replicas are in sync")
	// ErrTooFewCopies: the batch is committed, on fewer replicas than min.insync.replicas.
	ErrTooFewCopies = errors.New("the batch is stored on a majority, but on fewer replicas than min.insync.replicas")
	// ErrProducerEpoch: the producer's epoch is older than one that wrote already.
	ErrProducerEpoch = errors.New("producer epoch is stale")
	// ErrTransactionOver: the batch's transaction has its marker already.
	ErrTransactionOver = errors.New("the transaction has ended")
	// ErrEarlierTransaction: another transaction of the producer is open. The marker of this one aborts it.
	ErrEarlierTransaction = errors.New("an earlier transaction of the producer is still open in the partition")
	// ErrInTransaction: the batch is not transactional, and its producer has an open transaction.
	ErrInTransaction = errors.New("the producer has an open transaction, and the batch is not transactional")
	// ErrTooLarge: the batch exceeds max.message.bytes.
	ErrTooLarge = errors.New("batch is larger than max.message.bytes")
	// ErrInvalidRecord: the batch is well formed but not acceptable.
	ErrInvalidRecord = errors.New("record batch is invalid")
	// ErrStorage: the replica can't write its data.
	ErrStorage = errors.New("the replica's storage failed")
	// ErrClosed: the replica is closed.
	ErrClosed = errors.New("the replica is closed")
)

// OutOfTransaction reports whether a write was refused for its producer's epoch or transaction.
func OutOfTransaction(err error) bool {
	return errors.Is(err, ErrProducerEpoch) || errors.Is(err, ErrTransactionOver) || errors.Is(err, ErrEarlierTransaction) || errors.Is(err, ErrInTransaction)
}
