package kafka

import (
	"context"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
)

// Congestible is a Partition that can ask producers to wait.
type Congestible interface {
	// Congested reports whether earlier batches must be stored before the next Append. It does not block.
	Congested() bool
}

// awaitRoom waits in the connection's reader, for the request's timeout at most. A refusal would lose the
// records of a producer that does not retry, and reorder those of one that is not idempotent.
func (op *produceOp) awaitRoom(ctx context.Context, part Partition, queues *unflushed) bool {
	c, ok := part.(Congestible)
	if !ok || !c.Congested() {
		return true
	}
	op.x.lease.enter(leaseWaiting)
	defer op.x.lease.enter(leaseWorking)
	for c.Congested() {
		queues.flush()
		pause := min(time.Millisecond+op.waited/8, 50*time.Millisecond)
		if op.waited += pause; op.waited > op.timeout() || pace.Sleep(ctx, pause) != nil {
			return false
		}
	}
	return true
}
