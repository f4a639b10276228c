package kafka

import "slices"

// unflushed is a set of queues with batches of one request. It flushes them early when it is full.
type unflushed struct {
	queues [32]Flusher
	n      int
}

func (u *unflushed) add(queue Flusher) {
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
