package kafka

import (
	"slices"

	"github.com/raftsman/raftsman/internal/kafka/backend"
)

// unflushed is a set of queues with batches of one request. It flushes them early when it is full.
type unflushed struct {
	queues [32]backend.Flusher
	n      int
}

func (u *unflushed) add(queue backend.Flusher) {
	if queue == nil || slices.Contains(u.queues[:u.n], queue) {
		return
	}
	if u.n == len(u.queues) {
		u.flush()
	}
	u.queues[u.n] = queue
	u.n++
}

func (u *unflushed) flush() {
	for _, queue := range u.queues[:u.n] {
		queue.Flush()
	}
	u.n = 0
}
