package backend

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/client/tagged"
	"github.com/raftsman/raftsman/internal/coordinator/txn"
)

// Transactions is what the transactional APIs ask of a node. Methods block until their result is
// committed. Errors are as those of a Node, with the codes of the newest API versions.
type Transactions interface {
	// TransactionCoordinator is Groups.GroupCoordinator for a transactional id.
	TransactionCoordinator(ctx context.Context, id string) (node int32, err error)

	// These need the id's coordinator on this node.
	InitTransactions(ctx context.Context, by Transactor, timeout time.Duration) (txn.Producer, error)
	AddToTransaction(ctx context.Context, by Transactor, partitions []txn.Partition) error
	AddGroupToTransaction(ctx context.Context, by Transactor, group string) error
	// EndTransaction returns the producer of the next one. It may fail with ErrSuperseded.
	EndTransaction(ctx context.Context, by Transactor, commit bool) (txn.Producer, error)
	DescribeTransaction(ctx context.Context, id string) (txn.State, error)

	// Enlist returns the number with which batches go into the transaction in these partitions.
	Enlist(ctx context.Context, by Transactor, partitions []txn.Partition) (number int64, err error)
	// CommitInTransaction is Groups.Coordinate for offsets that count once the transaction commits.
	CommitInTransaction(ctx context.Context, by Transactor, c GroupClient, req *kmsg.OffsetCommitRequest, done func(kmsg.Response, error))
	// AbortInPartition aborts a producer's open transaction in a partition that this node leads,
	// without its coordinator.
	AbortInPartition(ctx context.Context, producer txn.Producer, coordinatorEpoch int32, p txn.Partition) error

	// These concern all coordinators on this node.
	ListTransactions(ctx context.Context, match func(txn.State) bool) ([]txn.Summary, tagged.Coverage, error)
	HoldCommits(ctx context.Context, h txn.Hold) ([]txn.Quiet, error)

	// HoldCompaction concerns the replicas on this node, and answers for those that lead.
	HoldCompaction(ctx context.Context, h txn.CompactionHold) []txn.Leadership
}

// Transactor is who sent a transactional request.
type Transactor struct {
	ID       string
	Producer txn.Producer
	// V2 is set if the request's version belongs to version 2 of the protocol (KIP-890).
	V2 bool
	// Connection is higher for a connection that was accepted later.
	Connection int64
}

// ErrSuperseded refuses an EndTxn that may be a delayed one of an earlier transaction.
var ErrSuperseded = errors.New("EndTxn on a connection that its producer has replaced")

// TransactionalPartition is what transactions ask of a [Partition].
type TransactionalPartition interface {
	// Identity names the partition that this handle writes to, even if its topic's name is
	// another topic's by now.
	Identity() txn.Partition
	// OpenNumber returns the number of the producer's open transaction here, or 0.
	OpenNumber(p txn.Producer) int64
}
