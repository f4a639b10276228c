package kafka

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/raftsman/raftsman/internal/kafka/backend"
)

// congested is so until it is flushed.
type congested struct {
	backend.Partition
	flushed bool
}

func (c *congested) Congested() bool { return !c.flushed }
func (c *congested) Flush()          { c.flushed = true }

func TestProduceWaitsForRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		op, part := produceOp{x: new(exchange), s: new(Server), req: &kmsg.ProduceRequest{TimeoutMillis: 1000}}, new(congested)
		var queues unflushed
		if queues.add(part); !op.awaitRoom(t.Context(), part, &queues) || !part.flushed {
			t.Error("the request's own batches must be flushed, and then the next one must pass")
		}
		if op.awaitRoom(t.Context(), new(congested), &queues) {
			t.Error("a batch has passed without room")
		}
	})
}
