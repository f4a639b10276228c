package partition

import (
	"math"
	"slices"
	"time"
)

const (
	// maxEntryBytes is what several batches in an entry take at most: the smallest log
	// file, of 1 MiB, holds it with its headers.
	maxEntryBytes = 1<<20 - 16<<10
	maxInFlight   = 4 // entries
	// With fewInFlight entries on their way, what comes meanwhile gathers until one of
	// them is committed, or until it is worth an entry. Many producers with a batch of a
	// record each would make as many entries otherwise, and each costs three nodes' raft.
	fewInFlight = 2
	worthBytes  = 64 << 10
	// Behind one entry of manyBatches it gathers too, until there are as many again: the
	// producers that the entry before has answered are about to send.
	manyBatches = 8
	// An entry of manyPartitions comes of small batches from all sides. The next one gathers until
	// it is committed, and up to maxLinger beyond that (docs/adr/0041).
	manyPartitions = 4
	maxLinger      = 8 * time.Millisecond
	// maxQueued bounds what waits for a slow commit, in bytes; clients are
	// asked to retry beyond it.
	maxQueued = 64 << 20
	// maxQueuedInAll is the same for all partitions of a shard.
	maxQueuedInAll = 2 * maxQueued
	// itemOverhead is more than an item takes in a shard's entry, but for data and steps.
	itemOverhead = 40
)

// An item is what an entry has for one partition.
type item struct {
	p       *Partition
	head    []byte // an encoded command
	batches []pending
	bytes   int // of its data
}

// A Queue is where the batches of a raft group's partitions wait to be proposed. Those of one
// group are equal.
type Queue struct{ g *group }

// Queue returns the queue of the partition's raft group.
func (p *Partition) Queue() Queue { return Queue{p.group} }

// Flush lets go the batches that were stored with Write.More. It does not block.
func (q Queue) Flush() {
	q.g.queueMu.Lock()
	defer q.g.queueMu.Unlock()
	if q.g.batches > 0 && !q.g.gathersLocked() {
		q.g.poke()
	}
}

func (g *group) pushLocked(p *Partition, it pending) {
	if len(p.queue) == 0 {
		g.waiting = append(g.waiting, p)
	}
	p.queue = append(p.queue, it)
	p.queued += len(it.batch)
	g.queued += len(it.batch)
	g.batches++
}

// gathersLocked says that what is queued waits for more, or for an entry to land.
func (g *group) gathersLocked() bool {
	if g.flying == 0 || g.queued >= worthBytes {
		return false
	}
	return g.spread || g.flying >= fewInFlight || g.taken >= manyBatches && g.batches < g.taken
}

// linger is for how long a committed entry still counts as in flight, so that the next one gathers
// more. A producer that is alone and waits for its responses is never delayed: nothing of it is
// queued before they are sent, which is when linger must be called.
func (g *group) linger(took time.Duration) time.Duration {
	g.queueMu.Lock()
	defer g.queueMu.Unlock()
	if !g.spread || g.batches == 0 || g.holds > 0 {
		return 0
	}
	return min(took/2, maxLinger)
}

// accept opens the queues when raft leads here, before the term's first entry
// was applied even: a client that was told of the new leader need not come
// twice. It refuses what is left when raft does not.
func (g *group) accept(leading bool) {
	g.queueMu.Lock()
	g.accepting = leading
	var left []pending
	if !leading {
		for _, p := range g.waiting {
			left = append(left, g.popLocked(p, len(p.queue), p.queued)...)
		}
		g.waiting = nil
	}
	g.queueMu.Unlock()
	refuse(left, ErrNotLeader)
}

// dismiss refuses what a partition that has left has queued.
func (g *group) dismiss(p *Partition) {
	g.queueMu.Lock()
	left := g.popLocked(p, len(p.queue), p.queued)
	if len(left) > 0 {
		g.waiting = slices.DeleteFunc(g.waiting, func(other *Partition) bool { return other == p })
	}
	g.queueMu.Unlock()
	refuse(left, ErrNotLeader)
}

// popLocked removes the first n batches of a queue, which have so many bytes.
func (g *group) popLocked(p *Partition, n, bytes int) []pending {
	batches := p.queue[:n:n]
	if p.queue = p.queue[n:]; len(p.queue) == 0 {
		p.queue = nil
	}
	p.queued -= bytes
	g.queued -= bytes
	g.batches -= n
	return batches
}

// take removes the items of one entry from the queues; none while proposals are held back or
// gather. A partition that has more goes behind the others.
func (g *group) take() []item {
	g.queueMu.Lock()
	defer g.queueMu.Unlock()
	if g.holds > 0 || g.batches == 0 || g.gathersLocked() {
		return nil
	}
	g.flying++
	g.taken = 0
	items, room := make([]item, 0, len(g.waiting)), maxEntryBytes
	for _, p := range g.waiting {
		if len(items) > 0 && len(p.queue[0].batch) > room {
			break
		}
		n, bytes, steps := p.nextItemLocked(room)
		items = append(items, item{p: p, batches: g.popLocked(p, n, bytes), bytes: bytes})
		g.taken += n
		room -= bytes + itemOverhead + steps*markerStepLen
	}
	g.spread = len(items) >= manyPartitions
	g.waiting = slices.Delete(g.waiting, 0, len(items))
	for _, it := range items {
		if len(it.p.queue) > 0 {
			g.waiting = append(g.waiting, it.p)
		}
	}
	return items
}

// nextItemLocked measures the batches that can share a command and fit into room; at least one.
func (p *Partition) nextItemLocked(room int) (n, bytes, steps int) {
	most := math.MaxInt
	if p.proposedSize.Load() < smallSegment {
		most = smallEntry
	}
	first, transactional := &p.queue[0], false
	for n < min(len(p.queue), most) && (n == 0 || bytes+len(p.queue[n].batch) <= room && p.queue[n].term == first.term && p.queue[n].resumed == first.resumed) {
		if p.queue[n].transactional() {
			if most = min(most, maxSteps); n >= most {
				break
			}
			transactional = true
		}
		bytes += len(p.queue[n].batch)
		n++
	}
	if transactional {
		steps = n
	}
	return n, bytes, steps
}

// Copies says whether a batch of that size is copied into its entry even if it is alone there.
// In a shard it seldom is, and its caller need not copy it out of a larger buffer.
func (p *Partition) Copies(bytes int) bool { return p.Shared() && bytes < worthBytes }

// gather makes the entry's data: a single batch as it is, several copied together.
func gather(items []item) []byte {
	if len(items) == 1 && len(items[0].batches) == 1 && !items[0].p.Copies(items[0].bytes) {
		return items[0].batches[0].batch
	}
	size := 0
	for _, it := range items {
		size += it.bytes
	}
	data := make([]byte, 0, size)
	for _, it := range items {
		for i := range it.batches {
			data = append(data, it.batches[i].batch...)
		}
	}
	return data
}
