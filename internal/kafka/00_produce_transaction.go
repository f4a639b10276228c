package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/raftsman/raftsman/internal/coordinator/txn"
	"github.com/raftsman/raftsman/internal/kafka/backend"
	"github.com/raftsman/raftsman/internal/model/record"
)

// enlistPatience bounds the wait for a transaction's coordinator.
const enlistPatience = 5 * time.Second

var errTwoProducers = backend.Errorf(kerr.InvalidProducerIDMapping, "the transactional batches of a request must have one producer")

// checkedBatch is a batch of a transactional request that waits for its transaction's number.
type checkedBatch struct {
	index   int // in produceOp.parts
	part    backend.Partition
	records record.Batch
	number  int64
	err     error
}

// enlist appends the batches of a transactional request. For partitions in which the transaction
// is not open yet it asks the coordinator. It waits in the reader, which keeps the connection's
// batches in order.
func (op *produceOp) enlist(ctx context.Context, batches []checkedBatch) {
	var by backend.Transactor
	var missing []txn.Partition
	found := false
	for i := range batches {
		b := &batches[i]
		if !b.records.Transactional() {
			continue
		}
		this := op.x.transactor(*op.req.TransactionID, b.records.ProducerID(), b.records.ProducerEpoch())
		if found && this != by {
			b.err = errTwoProducers
			continue
		}
		by, found = this, true
		if b.number = b.part.OpenNumber(by.Producer); b.number == 0 {
			missing = append(missing, b.part.Identity())
		}
	}
	number, err := op.number(ctx, by, missing)
	var queues unflushed
	defer queues.flush()
	for _, b := range batches {
		if b.records.Transactional() && b.number == 0 && b.err == nil {
			b.number, b.err = number, err
		}
		if b.err != nil {
			op.settle(b.index, backend.AppendResult{Err: b.err})
		} else {
			op.append(ctx, b.index, b.part, b.records, b.number, &queues)
		}
	}
}

func (op *produceOp) number(ctx context.Context, by backend.Transactor, partitions []txn.Partition) (int64, error) {
	if len(partitions) == 0 {
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(ctx, min(op.timeout(), enlistPatience))
	defer cancel()
	number, err := op.s.opts.Transactions.Enlist(ctx, by, partitions)
	if unavailable(err) { // every client retries this code
		err = backend.Errorf(kerr.NotEnoughReplicas, "the transaction's coordinator is not available: %v", err)
	}
	return number, err
}
