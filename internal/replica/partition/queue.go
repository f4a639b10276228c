package partition

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"
)

const (
	// maxEntryBytes bounds an entry of several batches, so that it fits the smallest
	// write-ahead log file, of 1 MiB, with its headers.
	maxEntryBytes = 1<<20 - 16<<10
	// With fewInFlight entries in flight, new writes wait until one commits or they reach
	// worthBytes. Otherwise each small batch would cost every replica an entry.
	fewInFlight = 2
	worthBytes  = 64 << 10
	// After an entry of manyBatches, new writes also wait until there are as many again: the
	// producers that the previous entry acknowledged are about to send.
	manyBatches = 8
	// After an entry of manyPartitions, new writes wait until it commits, and up to maxLinger
	// longer (docs/adr/0041).
	manyPartitions = 4
	maxLinger      = 8 * time.Millisecond
	// maxQueued bounds a partition's queued bytes, and maxQueuedInAll a raft group's. Further
	// writes fail with ErrBusy.
	maxQueued      = 64 << 20
	maxQueuedInAll = 2 * maxQueued
	// itemOverhead bounds an item's size in a shard's entry, without data and steps.
	itemOverhead = 40
)

// item is one partition's share of an entry.
type item struct {
	p       *Partition
	command []byte // an encoded command
	batches []pending
	bytes   int // size of the item's data
}

// A Queue holds the writes of a raft group's partitions until the leader proposes them, and decides
// which of them share an entry.
type Queue struct {
	combines bool          // an entry can carry the writes of several partitions
	aligns   bool          // the log can share blocks, so a large batch gets an entry of its own
	ready    chan struct{} // wakes the proposer

	mu        sync.Mutex    // also guards the partitions' appenders
	waiting   []*Partition  // partitions with queued writes, in the order in which they are served
	queued    int           // bytes of all queued writes
	batches   int           // number of queued writes
	accepting bool          // raft leads here, so every queued write will be proposed or refused
	holds     int           // callers of hold; nothing is proposed while there are any
	inFlight  int           // entries that were taken and are not done
	taken     int           // writes in the newest entry
	spread    bool          // the newest entry has at least manyPartitions
	drained   chan struct{} // closed when inFlight falls to 0; nil unless hold waits for that
}

// Flush lets the proposer take the writes that were appended with Write.More. It does not block.
func (q *Queue) Flush() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.batches > 0 && !q.gathersLocked() {
		q.notify()
	}
}

func (q *Queue) pushLocked(p *Partition, it pending) {
	if len(p.appender.queue) == 0 {
		q.waiting = append(q.waiting, p)
	}
	at := len(p.appender.queue)
	for i := at; it.shares && i > 0; i-- { // between batches, each would need an entry of its own
		if p.appender.queue[i-1].shares {
			at = i
			break
		}
	}
	p.appender.queue = slices.Insert(p.appender.queue, at, it)
	p.appender.queued += len(it.Batch)
	q.queued += len(it.Batch)
	q.batches++
}

// gathersLocked reports whether the queued writes should wait for more, or for an entry to commit.
func (q *Queue) gathersLocked() bool {
	if q.inFlight == 0 || q.queued >= worthBytes {
		return false
	}
	return q.spread || q.inFlight >= fewInFlight || q.taken >= manyBatches && q.batches < q.taken
}

// linger returns how long a committed entry still counts as in flight, so that the next one gathers
// more. Call it before responding: a lone producer then has nothing queued, and is never delayed.
func (q *Queue) linger(took time.Duration) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.spread || q.batches == 0 || q.holds > 0 {
		return 0
	}
	return min(took/2, maxLinger)
}

// accept opens the queue, or closes it and refuses its writes. It opens before the term's first entry
// is applied, so that a client that has heard of the new leader need not retry.
func (q *Queue) accept(leading bool) {
	q.mu.Lock()
	q.accepting = leading
	var left []pending
	if !leading {
		for _, p := range q.waiting {
			left = append(left, q.popLocked(p, len(p.appender.queue), p.appender.queued)...)
		}
		q.waiting = nil
	}
	q.mu.Unlock()
	refuse(left, ErrNotLeader)
}

// dismiss refuses the queued writes of a partition that has left the raft group.
func (q *Queue) dismiss(p *Partition) {
	q.mu.Lock()
	left := q.popLocked(p, len(p.appender.queue), p.appender.queued)
	if len(left) > 0 {
		q.waiting = slices.DeleteFunc(q.waiting, func(other *Partition) bool { return other == p })
	}
	q.mu.Unlock()
	refuse(left, ErrNotLeader)
}

// popLocked removes a partition's first n writes, which add up to the given bytes.
func (q *Queue) popLocked(p *Partition, n, bytes int) []pending {
	batches := p.appender.queue[:n:n]
	if p.appender.queue = p.appender.queue[n:]; len(p.appender.queue) == 0 {
		p.appender.queue = nil
	}
	p.appender.queued -= bytes
	q.queued -= bytes
	q.batches -= n
	return batches
}

// take removes the items of one entry, or none while the queue is held or gathers. If there are any,
// the caller must call entryDone. A partition with further writes moves to the end of the line.
func (q *Queue) take() []item {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.holds > 0 || q.batches == 0 || q.gathersLocked() {
		return nil
	}
	q.inFlight++
	q.taken = 0
	items, room := make([]item, 0, len(q.waiting)), maxEntryBytes
	var passed []*Partition // they need an entry of their own, and keep their place in the line
	for _, p := range q.waiting {
		if len(items) > 0 && len(p.appender.queue[0].Batch)+len(p.appender.queue[0].command) > room {
			break
		}
		n, bytes, steps := p.appender.nextItemLocked(room)
		alone := q.aligns && hasLarge(p.appender.queue[:n])
		if alone && len(items) > 0 {
			passed = append(passed, p)
			continue
		}
		for i := range n {
			room -= len(p.appender.queue[i].command)
		}
		items = append(items, item{p: p, batches: q.popLocked(p, n, bytes), bytes: bytes})
		q.taken += n
		room -= bytes + itemOverhead + steps*markerStepLen
		if alone {
			break
		}
	}
	q.spread = len(items) >= manyPartitions
	q.waiting = slices.Replace(q.waiting, 0, len(items)+len(passed), passed...)
	for _, it := range items {
		if len(it.p.appender.queue) > 0 {
			q.waiting = append(q.waiting, it.p)
		}
	}
	return items
}

// nextItemLocked measures the batches that can share a command and fit into room; at least one.
func (a *appender) nextItemLocked(room int) (n, bytes, steps int) {
	most := math.MaxInt
	if a.proposedSize.Load() < smallSegment {
		most = smallEntry
	}
	first, transactional := &a.queue[0], false
	if first.command != nil {
		for n, room = 1, room-len(first.command); first.shares && n < len(a.queue) && a.queue[n].shares && a.queue[n].Term == first.Term; n++ {
			if room -= len(a.queue[n].command); room < 0 {
				break
			}
		}
		return n, len(first.Batch), 0
	}
	for n < min(len(a.queue), most) && a.queue[n].command == nil && (n == 0 || bytes+len(a.queue[n].Batch) <= room && a.queue[n].Term == first.Term && a.queue[n].resumed == first.resumed) {
		if a.queue[n].transactional() {
			if most = min(most, maxSteps); n >= most {
				break
			}
			transactional = true
		}
		bytes += len(a.queue[n].Batch)
		n++
	}
	if transactional {
		steps = n
	}
	return n, bytes, steps
}

func (q *Queue) copies(bytes int) bool { return q.combines && bytes < worthBytes }

// gather makes the entry's data: a single batch as it is, several copied together.
func (q *Queue) gather(items []item) []byte {
	if len(items) == 1 && len(items[0].batches) == 1 && !q.copies(items[0].bytes) {
		return items[0].batches[0].Batch
	}
	size := 0
	for _, it := range items {
		size += it.bytes
	}
	data := make([]byte, 0, size)
	for _, it := range items {
		for i := range it.batches {
			data = append(data, it.batches[i].Batch...)
		}
	}
	return data
}

// hold stops new entries for a leadership transfer, and waits for those in flight. If the transfer
// fails, release lets the queued writes continue in order.
func (q *Queue) hold(ctx context.Context) (release func()) {
	q.mu.Lock()
	q.holds++
	for q.inFlight > 0 && ctx.Err() == nil {
		if q.drained == nil {
			q.drained = make(chan struct{})
		}
		calm := q.drained
		q.mu.Unlock()
		select {
		case <-calm:
		case <-ctx.Done():
		}
		q.mu.Lock()
	}
	q.mu.Unlock()
	return func() {
		q.mu.Lock()
		q.holds--
		q.mu.Unlock()
		q.notify()
	}
}

// entryDone records that an entry is no longer in flight.
func (q *Queue) entryDone() {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.inFlight--; q.inFlight == 0 && q.drained != nil {
		close(q.drained)
		q.drained = nil
	}
	if q.batches > 0 {
		q.notify()
	}
}

// notify wakes the proposer.
func (q *Queue) notify() { signal(q.ready) }
