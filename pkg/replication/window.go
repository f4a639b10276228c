package replication

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// minEntries may always be in flight. With so few, writes that arrive meanwhile share the next entry.
	minEntries = 5
	// minBytes may be in flight too. An entry below largeEntry counts as a share of minEntries there,
	// because more of them would only cost CPU time.
	minBytes   = 5 << 20
	largeEntry = 128 << 10
	// MaxWindowEntries is the most that a Window lets be in flight.
	MaxWindowEntries = 128
	// maxUnsent is how many entries may wait to be sent. Raft sends at most maxAppendEntries when it
	// is told of new ones, and leaves the rest until the next proposal.
	maxUnsent = maxAppendEntries / 2
	// commitWrites is how many writes in a row a commit can wait for on a follower: the one of its raft
	// group that is under way, one of other raft groups, and its own.
	commitWrites = 3
	// A window lets entries queue for queueingFactor times an unloaded commit, and at most for maxQueueing.
	// A disk then spends three quarters of its time on bytes, and the rest on fsyncs.
	queueingFactor = 3
	maxQueueing    = 150 * time.Millisecond
	// windowShare is the part of Config.InboxBytes that all windows of a host may use beyond minBytes.
	// A follower receives the windows of several leaders.
	windowShare = 8
)

// A Window limits the entries that a leader has proposed and not yet applied. It opens beyond its minimum
// while they wait for slow disks or long links, and closes again when they wait for each other
// (docs/adr/0089). One goroutine calls Await and Enter, and any may call Leave.
type Window struct {
	path   commitPath
	memory *windowMemory
	left   chan struct{} // an entry has left

	mu      sync.Mutex
	entries int
	bytes   int64
	weight  int64  // bytes as they count against minBytes
	limit   int64  // of bytes, beyond the minimum
	fills   uint64 // how often the limit has held the proposer back
}

// commitPath is what a Window needs to know of its raft group.
type commitPath interface {
	// unloadedCommit is how long a commit takes if no disk or link is at its limit.
	unloadedCommit() time.Duration
	unsent() unsent
}

// unsent counts the entries that a leader has not sent yet.
type unsent struct {
	majority uint64          // to the nearest majority of the voters
	all      uint64          // to the slowest voter that takes entries
	changed  <-chan struct{} // closed at the next send
}

// windowMemory is shared by the windows of a host. Nobody waits for it.
type windowMemory struct {
	limit int64
	used  atomic.Int64
}

// A Ticket stands for an entry in a Window.
type Ticket struct {
	bytes    int64
	borrowed bool   // the bytes count in windowMemory
	fills    uint64 // Window.fills when it entered
}

func (t Ticket) weight() int64 {
	if t.bytes < largeEntry {
		return minBytes / minEntries
	}
	return t.bytes
}

func newWindow(path commitPath, memory *windowMemory) *Window {
	return &Window{path: path, memory: memory, left: make(chan struct{}, 1)}
}

// Await returns when another entry may be proposed, or with the error of ctx.
func (w *Window) Await(ctx context.Context) error {
	for ctx.Err() == nil {
		open, sent := w.open()
		if open {
			return nil
		}
		select {
		case <-w.left:
		case <-sent:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// open reports whether there is room. If not, that can change when an entry leaves, or sent is closed.
func (w *Window) open() (open bool, sent <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.entries < minEntries:
		return true, nil
	case w.entries >= MaxWindowEntries:
		return false, nil
	case w.weight < minBytes:
		backlog := w.path.unsent()
		return backlog.majority < maxUnsent, backlog.changed
	case w.memory.used.Load() >= w.memory.limit:
		return false, nil
	case w.bytes >= w.limit:
		w.fills++
		return false, nil
	}
	backlog := w.path.unsent()
	return backlog.all < maxUnsent, backlog.changed // an open window does not outrun a voter that is in sync
}

// Enter counts an entry that is about to be proposed. The caller must pass the ticket to Leave.
func (w *Window) Enter(bytes int) Ticket {
	w.mu.Lock()
	defer w.mu.Unlock()
	t := Ticket{bytes: int64(bytes), borrowed: w.entries >= minEntries && w.weight >= minBytes, fills: w.fills}
	w.entries++
	w.bytes += t.bytes
	w.weight += t.weight()
	if t.borrowed {
		w.memory.used.Add(t.bytes)
	}
	return t
}

// Leave records that an entry was applied or has failed, and how long that took.
func (w *Window) Leave(t Ticket, took time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.entries--
	w.bytes -= t.bytes
	w.weight -= t.weight()
	if t.borrowed {
		w.memory.used.Add(-t.bytes)
	}
	if filled := w.fills != t.fills; filled || w.limit > 0 {
		w.adjustLocked(t.bytes, took, filled)
	}
	select {
	case w.left <- struct{}{}:
	default:
	}
}

// adjustLocked moves the limit towards the rate times the time that a commit should take. A window's worth
// of entries at most doubles or halves it, and only a window that was full grows.
func (w *Window) adjustLocked(bytes int64, took time.Duration, filled bool) {
	unloaded := w.path.unloadedCommit()
	target := unloaded + min(queueingFactor*unloaded, maxQueueing)
	change := max(float64(target)/float64(max(took, 1))-1, -0.5)
	if change > 0 && !filled {
		return
	}
	w.limit = max(w.limit+int64(float64(bytes)*min(change, 1)), 0)
}
