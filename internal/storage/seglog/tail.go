package seglog

import (
	"container/list"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

const pageSize = vfs.PageSize

// chunk is a piece of a segment in memory: of its tail, or a block read from
// its file. Memory position i is file position off+i.
type chunk struct {
	home  *memory // takes buf back; nil for a block
	buf   []byte
	log   *Log // whose tail it is part of; nil for a block
	off   int64
	size  int64        // of buf, which is nil once refs is 0
	limit int64        // the file position at which it is full
	since int64        // tails.given before it
	refs  atomic.Int32 // one for the tail while it is found there

	start int64 // first valid file position; fixed
	end   int64 // behind the last valid one; grows under Log.mu

	// The first batch that begins in this chunk; first is -1 until there is
	// one. Guarded by Log.mu.
	first, firstOffset int64

	elem  *list.Element // in tails.filling or tails.clean; guarded by tails.mu
	clean bool          // which of them; guarded by tails.mu
	due   bool          // counted in tails.due; guarded by tails.mu
}

func (c *chunk) full() bool { return c.end == c.limit }

// bytes are those of file positions [from, to), which must be valid.
func (c *chunk) bytes(from, to int64) []byte { return c.buf[from-c.off : to-c.off : to-c.off] }

// tryRetain fails when the chunk was evicted and nobody holds it any more.
func (c *chunk) tryRetain() bool {
	for {
		n := c.refs.Load()
		if n == 0 {
			return false
		}
		if c.refs.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

func (c *chunk) release() {
	if n := c.refs.Add(-1); n == 0 && c.home == nil {
		freeBlock(c)
	} else if n == 0 {
		buf := c.buf
		c.buf = nil
		c.home.put(buf)
	} else if n < 0 {
		panic("BUG: chunk released twice")
	}
}

// tails is the memory of all tails of a node.
type tails struct {
	memory *memory
	sizes  []int64 // of chunks, ascending
	kick   func()  // asks the writer to free memory; called without mu

	mu      sync.Mutex
	freed   sync.Cond
	budget  int64
	used    int64
	pinned  int64      // bytes of the filling chunks
	given   int64      // bytes of all chunks so far
	begun   int64      // chunks of logs that had none
	grown   int64      // chunks that were larger than their log's last one
	filling *list.List // *chunk, oldest first: not evictable
	clean   *list.List // *chunk, oldest first: evictable
	due     int        // filling chunks that the writer is about to write: full, or sealed
	closed  bool

	waiters atomic.Int32  // Appends that wait for memory
	waits   atomic.Uint64 // those that have waited so far
}

func newTails(budget int64, chunkBytes int, kick func()) *tails {
	t := &tails{kick: kick, filling: list.New(), clean: list.New()}
	for _, part := range []int{maxPieces, maxPieces / 4, maxPieces / 8, maxPieces / 16, 1} {
		t.sizes = append(t.sizes, int64(max(pageSize, chunkBytes/part/pageSize*pageSize)))
	}
	t.sizes = slices.Compact(t.sizes)
	t.budget = max(budget, 4*int64(chunkBytes))
	t.memory = newMemory(t.budget, chunkBytes)
	t.freed.L = &t.mu
	return t
}

// sizeLocked is that of a log's next chunk, after one that it has filled, if any. Most of
// the budget is shared out by how much each log appends: its part is that of the filled
// chunk in all that were given out since. So a few fast logs get large chunks, and
// thousands of slow ones fit. It grows by one step at a time, since a single batch may
// fill a small chunk before anybody else has asked for one.
func (t *tails) sizeLocked(filled *chunk) int64 {
	size := t.sizes[0]
	if filled == nil {
		return size
	}
	share := int64(float64(t.budget/8*5) * float64(filled.size) / float64(t.given-filled.since))
	for _, next := range t.sizes[1:] {
		if next > share || size > filled.size {
			break
		}
		size = next
	}
	return size
}

// staggered is how many different lengths a log's first chunk of a size has.
const staggered = 64

// lengthLocked is how much of a chunk is used: at least a page. Logs that are written in turns
// would all fill their chunks at the same moment, again and again, and new ones would create their
// files at once. So each log's first chunk of a size ends at another place.
func (t *tails) lengthLocked(size int64, filled *chunk) int64 {
	switch {
	case filled == nil: // too small for a direct write, so it may end within a page
		t.begun++
		return size - (size-pageSize)*(t.begun%staggered)/staggered
	case size > filled.size:
		t.grown++
		return size - size/pageSize*(t.grown%staggered)/staggered*pageSize
	}
	return size
}

// get returns an empty chunk for file positions from pos on; filled is as for
// sizeLocked. It evicts clean chunks, and waits for the writer when there are
// none. stop is asked before each wait, with mu held: an error ends the wait.
// Whoever changes its answer calls wake.
func (t *tails) get(l *Log, pos int64, filled *chunk, stop func() error) (*chunk, error) {
	waiting := false
	t.mu.Lock()
	size := t.sizeLocked(filled)
	for t.used+size > t.budget && !t.closed {
		if t.evictLocked() {
			continue
		}
		t.mu.Unlock()
		if !waiting {
			waiting = true
			t.waiters.Add(1)
		}
		t.kick()
		t.mu.Lock()
		if err := stop(); err != nil {
			t.waiters.Add(-1)
			t.mu.Unlock()
			return nil, err
		}
		if t.used+size > t.budget && t.clean.Len() == 0 && !t.closed {
			t.freed.Wait()
		}
	}
	if waiting {
		t.waits.Add(1)
		t.waiters.Add(-1)
	}
	if t.closed {
		t.mu.Unlock()
		return nil, ErrClosed
	}
	t.used, t.pinned = t.used+size, t.pinned+size
	c := &chunk{home: t.memory, log: l, off: pos &^ (pageSize - 1), size: size, since: t.given, start: pos, end: pos, first: -1}
	t.given, c.limit = t.given+size, c.off+t.lengthLocked(size, filled)
	c.refs.Store(1)
	c.elem = t.filling.PushBack(c)
	t.mu.Unlock()
	c.buf = t.memory.get(int(size))
	return c, nil
}

// evictLocked drops the oldest clean chunk.
func (t *tails) evictLocked() bool {
	e := t.clean.Front()
	if e == nil {
		return false
	}
	t.dropLocked(e.Value.(*chunk))
	return true
}

func (t *tails) dropLocked(c *chunk) {
	if c.elem == nil {
		return
	}
	if c.clean {
		t.clean.Remove(c.elem)
	} else {
		t.removeFillingLocked(c)
	}
	c.elem = nil
	t.used -= c.size
	c.release()
}

// retire makes a chunk that is wholly in its file evictable.
func (t *tails) retire(c *chunk) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c.elem == nil || c.clean {
		return
	}
	t.removeFillingLocked(c)
	c.clean = true
	c.elem = t.clean.PushBack(c)
	t.freed.Broadcast()
}

func (t *tails) removeFillingLocked(c *chunk) {
	t.filling.Remove(c.elem)
	t.pinned -= c.size
	if c.due {
		c.due = false
		t.due--
	}
}

// expect counts a chunk that was queued to be written and is freed then.
func (t *tails) expect(c *chunk) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c.elem != nil && !c.clean && !c.due {
		c.due = true
		t.due++
	}
}

// discard drops chunks whatever they are: their log was closed or their
// segment removed.
func (t *tails) discard(chunks []*chunk) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range chunks {
		t.dropLocked(c)
	}
	t.freed.Broadcast()
}

// wake makes all waiters ask their stop again.
func (t *tails) wake() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.freed.Broadcast()
}

func (t *tails) close() {
	t.mu.Lock()
	t.closed = true
	t.freed.Broadcast()
	t.mu.Unlock()
	t.memory.close()
}

// short reports whether Appends will soon wait for memory, unless chunks are written.
func (t *tails) short() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.pinned > t.budget/8*7 || t.waiters.Load() > 0
}

// busy says that memory is about to be freed without more being asked for.
func (t *tails) busy() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.due > 0 || t.clean.Len() > 0
}

// logs calls fn, with mu held, for the logs with filling chunks, oldest first;
// for a log with several perhaps more than once.
func (t *tails) logs(fn func(*Log)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var last *Log
	for e := t.filling.Front(); e != nil; e = e.Next() {
		if l := e.Value.(*chunk).log; l != last {
			last = l
			fn(l)
		}
	}
}
