package kafka

import "testing"

type flushCount int

func (n *flushCount) Flush() { *n++ }

func TestEveryQueueIsFlushed(t *testing.T) {
	var u unflushed
	queues := make([]flushCount, 2*len(u.queues)+1)
	for i := range queues {
		u.add(&queues[i])
		u.add(&queues[i])
	}
	u.flush()
	for i, n := range queues {
		if n != 1 {
			t.Fatalf("queue %d was flushed %d times", i, n)
		}
	}
}
