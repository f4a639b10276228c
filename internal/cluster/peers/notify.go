package peers

import (
	"sync"
)

// Notifier wakes everybody who waits for a change of topics, leaders or nodes, and tells
// what has changed since somebody looked last.
type Notifier struct {
	mu sync.Mutex
	ch chan struct{}
	// n counts the changes. Those since whole were each of one partition, and are in some.
	n, whole uint64
	some     []PartitionID
}

// mostSome is how many changes of single partitions are remembered.
const mostSome = 16 << 10

// Since returns the partitions that have changed since there were n changes, and how many
// there are now. ok is false if anything else may have changed too.
func (c *Notifier) Since(n uint64) (some []PartitionID, now uint64, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n < c.whole {
		return nil, c.n, false
	}
	return c.some[n-c.whole:], c.n, true
}

func (c *Notifier) Wait() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ch == nil {
		c.ch = make(chan struct{})
	}
	return c.ch
}

// Notify says that anything may have changed.
func (c *Notifier) Notify() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wholeLocked()
	c.wakeLocked()
}

// NotifyOf says that only the leaders of some partitions have changed, or who is in sync.
func (c *Notifier) NotifyOf(ids ...PartitionID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.some)+len(ids) > mostSome {
		c.wholeLocked()
	} else {
		c.some = append(c.some, ids...) // what since has returned does not change
		c.n += uint64(len(ids))
	}
	c.wakeLocked()
}

func (c *Notifier) wholeLocked() {
	c.n++
	c.whole, c.some = c.n, nil
}

func (c *Notifier) wakeLocked() {
	if c.ch != nil {
		close(c.ch)
		c.ch = nil
	}
}
