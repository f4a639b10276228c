package wal

import (
	"math"

	"github.com/hashicorp/raft"
)

// A leader may send its followers an entry while its own disk still writes it
// (Ongaro, Consensus: Bridging Theory and Practice, 10.2.1), if nothing that needs
// the entry to be durable here happens before it is. Such entries are *ahead*: in
// the index and in memory, queued, and not on disk.

// aheadSeq stands for the file of an entry ahead: above that of any other.
const aheadSeq = math.MaxUint64

// aheadSlack is the part of a file that is left unused when one decides whether there
// is room: headers of batches.
const aheadSlack = 64

// QueueLogs is StoreLogs for a leader: it may return before the entries are
// durable, and does so when it is certain that there is room for them. They are
// read like others, and after a crash they may be missing. Until AwaitDurable has
// returned the entries must not count as stored here.
func (g *Group) QueueLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	g.write.Lock()
	l := g.log
	l.mu.Lock()
	last := g.lastLocked()
	l.mu.Unlock()
	if err := g.checkAppend(last, logs); err != nil {
		g.write.Unlock()
		return err
	}
	r := g.appendOf(opAhead, logs)
	l.mu.Lock()
	l.slowDownLocked(r)
	if l.err != nil || !l.certainLocked(r.size) || l.knowLocked(g) != nil {
		l.mu.Unlock()
		r.recycle()
		g.write.Unlock()
		return g.StoreLogs(logs)
	}
	g.promiseLocked(r)
	l.mu.Unlock()
	g.write.Unlock()
	return nil
}

// promiseLocked takes entries into the index, and queues them.
func (g *Group) promiseLocked(r *request) {
	l := g.log
	first := r.logs[0].Index
	for i, log := range r.logs {
		entry, part := *log, r.parts[i]
		trimEmpty(&entry)
		g.appendLocked(log.Index, log.Term, place{seq: aheadSeq, size: uint32(frameHead + len(part.data) + len(part.ext))})
		l.tail.push(g, &entry, promised)
	}
	if g.ahead == 0 {
		g.undurable.Store(first)
	}
	g.ahead += len(r.logs)
	g.pass = false
	l.enqueueLocked(r)
}

// certainLocked says whether what is queued and size bytes more have room in the
// current file or the next one. A copy forward may still take that: then the
// entries are written when there is space again.
func (l *Log) certainLocked(size int64) bool {
	size += l.takenBytes + l.queuedBytes + l.opts.FileSize/aheadSlack
	f := l.files[len(l.files)-1]
	return size <= f.size-f.end-l.keptLocked() || l.next != nil && !l.reserveReleased && size <= l.next.size-dataOffset
}

// caughtUpLocked notes that an entry ahead is durable, and where.
func (l *Log) caughtUpLocked(g *Group, index uint64, p place) {
	i := int(index - g.first)
	g.slots[i].seq, g.slots[i].off = p.seq, p.off
	g.recent[i-(len(g.slots)-len(g.recent))].ahead = false
	l.pinLocked(p)
	g.undurable.Store(index + 1)
	if g.ahead--; g.ahead == 0 {
		g.undurable.Store(0)
	}
	g.settled.Broadcast()
}

// Undurable returns the index of the first entry that may not be durable yet, or 0
// if all are.
func (g *Group) Undurable() uint64 { return g.undurable.Load() }

// AwaitDurable waits until all entries up to an index are durable. It returns an
// error when they will not be: the disk has failed, or the log was closed.
func (g *Group) AwaitDurable(index uint64) error {
	if first := g.undurable.Load(); first == 0 || index < first {
		return nil
	}
	l := g.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if g.settleLocked(index) {
		return nil
	}
	return l.err
}

// settleLocked waits until no entry up to an index is ahead of the disk, or returns
// false when that will not come. It gives up Log.mu meanwhile.
func (g *Group) settleLocked(index uint64) bool {
	for {
		first := g.undurable.Load()
		switch {
		case first == 0 || index < first:
			return true
		case g.log.fatal != nil || g.log.down:
			return false
		}
		g.settled.Wait()
	}
}

// wakeAheadLocked wakes all that wait for what will not come.
func (l *Log) wakeAheadLocked() {
	for _, g := range l.groups {
		g.settled.Broadcast()
	}
}
