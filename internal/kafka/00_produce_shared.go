package kafka

import "slices"

// A SharingPartition may be replicated together with others, so that the batches of a request
// are best handed over at once.
type SharingPartition interface {
	Partition
	// Copies says whether a batch of that size is copied on its way into the log.
	Copies(bytes int) bool
	// Enqueue is AppendInTransaction, or Append with number 0. If it returns a Flusher, the batch
	// may wait until that is flushed.
	Enqueue(batch []byte, acks int16, number int64, done func(AppendResult)) Flusher
}

// A Flusher is a queue that partitions share. It is comparable, and Flush does not block.
type Flusher interface{ Flush() }

// copies says whether a partition lets go of a batch when it has answered it.
func copies(part Partition, batch []byte) bool {
	sharing, ok := part.(SharingPartition)
	return ok && sharing.Copies(len(batch))
}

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
