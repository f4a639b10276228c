package kafka

import (
	"context"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/kafka/backend"
)

// awaitRoom waits in the connection's reader, for the request's timeout at most. A refusal would lose the
// records of a producer that does not retry, and reorder those of one that is not idempotent.
func (op *produceOp) awaitRoom(ctx context.Context, part backend.Partition, queues *unflushed) bool {
	c, ok := part.(backend.Congestible)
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
