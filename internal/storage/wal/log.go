package wal

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/storage/vfs"
)

// Log is a node's write-ahead log. It is safe for concurrent use.
type Log struct {
	opts    Options
	metrics *metrics

	wg        sync.WaitGroup // committer and preparer
	closeOnce sync.Once
	closeErr  error
	failOnce  sync.Once
	failed    atomic.Bool
	position  atomic.Uint64 // see Position
	cloning   cloning

	mu     sync.Mutex
	groups map[uint64]*Group
	tail   tail
	age    aging
	sizing sizing

	queue  []*request
	lazies int  // of the queue
	due    bool // what was postponed is to be tried again
	// queuedBytes are the frames of the queue, takenBytes those that the committer
	// has taken from it and may not have written yet.
	queuedBytes, takenBytes int64
	work                    sync.Cond // the committer waits: requests, a next file, closing
	err                     error     // why nothing more is accepted
	fatal                   error     // err, when the disk failed

	files           []*logFile    // oldest first; the last is written to
	next            *logFile      // prepared, named as the successor
	releasing       *logFile      // may still have its name, so no later file can go; stays after an error
	extra           int64         // bytes that the next file needs beyond FileSize, for an oversized entry
	reserve         *spare        // small, for a full disk
	reserveReleased bool          // see ReleaseReserve
	spares          []*spare      // to be used again
	handed          int64         // bytes of files that the preparer has in its hands
	freed           chan struct{} // closed when a file was released; nil when nobody waits
	boundsMu        sync.Mutex    // held while bounds is written
	bounds          *bounds       // nil until Open has them
	lastSpare       uint64        // number in the newest spare's name; not guarded
	prepare         sync.Cond     // the preparer waits: a next file is wanted, one can go, end
	noSpace         error         // why there is no next file: ENOSPC; nil: one is being made
	noSince         time.Time     // when that was
	again           bool          // the preparer is to look for space though there was none
	refused         time.Time     // when an append last found no room
	warned          time.Time     // when it was said last that the limit is too small
	patient         bool          // writes wait for room (enospc.go)
	stopping        bool          // the committer has ended, the preparer must
	closed          bool
	down            bool // closeFiles has run

	toldCached sync.Once // that files go through the page cache (enospc.go)

	commits commits // has a lock of its own, beneath mu
	speed   speed

	syncing  bool // the committer is at work on the disk
	opened   time.Time
	progress atomic.Int64 // see LastSync; time since opened
	behind   time.Time    // since when batches leave requests in the queue
	tight    bool         // see SetTight
	parked   map[*Group]bool
	fsyncs   uint64
	written  uint64
	copied   uint64
}

// Open opens the log in a directory, or begins it. It reads the whole log and
// checks every frame. Errors: *DamageError for damage other than a torn tail,
// *identity.MismatchError for the log of another node.
func Open(opts Options) (*Log, error) {
	if err := opts.validate(); err != nil {
		return nil, err
	}
	l := &Log{opts: opts, groups: make(map[uint64]*Group), tail: tail{budget: opts.TailBytes}, opened: time.Now(), parked: make(map[*Group]bool)}
	l.work.L, l.prepare.L = &l.mu, &l.mu
	l.opts.FS = patientFS{opts.FS, l}
	l.metrics = newMetrics(l)
	l.age.round = 1
	if err := l.recover(); err != nil {
		return nil, errors.Join(err, l.closeFiles())
	}
	if err := l.metrics.register(opts.Registerer); err != nil {
		return nil, errors.Join(err, l.closeFiles())
	}
	l.beginSizing()
	c := &committer{log: l, file: l.files[len(l.files)-1], forward: true, credit: opts.SizeLimit / 2, limit: batchLimit{bytes: firstBatch}}
	c.fileBegan = time.Now()
	l.cloning.smallest.Store(vfs.SmallestClone(unwrapped(c.file.file)))
	l.setPosition(c.file.seq, c.file.end)
	l.patient = true
	l.wg.Add(2)
	go func() { defer l.wg.Done(); c.run() }()
	go func() { defer l.wg.Done(); l.runPreparer() }()
	return l, nil
}

// Group returns the part of one group; it is the same handle each time, until the
// group is dropped.
func (l *Log) Group(id uint64) *Group {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.groupLocked(id)
}

func (l *Log) groupLocked(id uint64) *Group {
	g := l.groups[id]
	if g == nil {
		g = &Group{id: id, log: l}
		g.settled.L = &l.mu
		l.groups[id] = g
	}
	return g
}

// knowLocked has a group that is written to known again if a Drop has made the log
// forget it.
func (l *Log) knowLocked(g *Group) error {
	switch l.groups[g.id] {
	case g:
	case nil:
		l.groups[g.id] = g
	default:
		return fmt.Errorf("group %d was dropped and made again since", g.id)
	}
	return nil
}

// forget lets go of a group that is empty; its locks are held.
func (l *Log) forget(g *Group) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.groups[g.id] == g {
		delete(l.groups, g.id)
	}
	delete(l.parked, g)
}

// Groups returns the ids of the groups with anything stored, in order.
func (l *Log) Groups() []uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	var ids []uint64
	for id, g := range l.groups {
		if !g.emptyLocked() {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// Drop forgets entries, values and vote of a group; it is durable on return.
func (l *Log) Drop(id uint64) error {
	g := l.Group(id)
	g.write.Lock()
	defer g.write.Unlock()
	g.values.Lock()
	defer g.values.Unlock()
	g.hasPending = false
	l.mu.Lock()
	g.settleLocked(math.MaxUint64)
	empty, err := g.emptyLocked() && g.queued == 0, l.usableLocked()
	l.mu.Unlock()
	if err != nil {
		return err
	}
	if !empty {
		r := newRequest(g, opDrop)
		r.add(frameHeader{kind: KindDrop}, nil, nil)
		if err := l.do(r); err != nil {
			return fmt.Errorf("drop group %d from the write-ahead log: %w", id, err)
		}
	}
	l.forget(g)
	return nil
}

// LastSync says when the committer last began a batch or the disk last finished an
// operation, and whether a batch is under way. A disk that is stuck shows as running and
// started long ago; one that is merely slow does not.
func (l *Log) LastSync() (started time.Time, running bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.opened.Add(time.Duration(l.progress.Load())), l.syncing
}

func (l *Log) progressed() { l.progress.Store(int64(time.Since(l.opened))) }

// Stats describes the log. It looks at every group.
func (l *Log) Stats() Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := Stats{
		Files: len(l.files), SizeBytes: l.sizeLocked(), UsedBytes: l.usedLocked(), Fsyncs: l.fsyncs, WrittenBytes: l.written,
		CopiedBytes: l.copied, CacheBytes: l.tail.bytes, Full: l.noSpace != nil,
	}
	if len(l.files) == 0 {
		return s
	}
	s.OldestFile, s.CurrentFile = l.files[0].seq, l.files[len(l.files)-1].seq
	for _, f := range l.files {
		s.LiveBytes += f.liveBytes
	}
	for id, g := range l.groups {
		if !g.emptyLocked() {
			s.Groups++
		}
		if n := g.liveLocked(); n > s.PinnedBytes && g.pinsLocked(s.OldestFile) {
			s.PinnedBy, s.PinnedBytes = id, n
		}
	}
	return s
}

// Position identifies the durable end of the log. It grows with every commit before any
// caller learns of that commit, and no crash takes it back.
func (l *Log) Position() uint64 { return l.position.Load() }

func (l *Log) setPosition(seq uint64, end int64) { l.position.Store(seq<<32 | uint64(end)) }

// Written is the WrittenBytes of Stats, which takes longer.
func (l *Log) Written() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.written
}

// usedLocked is the size without spares: what grows the log when it grows.
func (l *Log) usedLocked() int64 { return l.sizeLocked() - int64(len(l.spares))*l.opts.FileSize }

func (l *Log) sizeLocked() (sum int64) {
	sum = l.handed
	for _, f := range l.files {
		sum += f.size
	}
	if l.next != nil {
		sum += l.next.size
	}
	if l.reserve != nil {
		sum += l.opts.reserveSize()
	}
	return sum + int64(len(l.spares))*l.opts.FileSize
}

// Close writes what is queued, ends the log in an orderly way and waits for its
// goroutines. Calls that come later get ErrClosed. It is idempotent and returns
// the failure of the disk, if there was one.
func (l *Log) Close() error {
	l.closeOnce.Do(func() {
		l.mu.Lock()
		if l.err == nil {
			l.err = ErrClosed
		}
		l.closed = true
		l.work.Signal()
		l.mu.Unlock()
		l.wg.Wait()
		l.metrics.registered.Unregister()
		l.closeErr = errors.Join(l.fatal, l.closeFiles())
	})
	return l.closeErr
}

// closeFiles waits for readers by way of unpin: a file that is being read is
// closed by its last reader.
func (l *Log) closeFiles() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var errs []error
	l.closed, l.down = true, true
	l.wakeAheadLocked()
	for _, f := range append(l.files, l.next, l.releasing) {
		if f != nil && f.readers == 0 {
			errs = append(errs, f.file.Close())
		}
	}
	for _, f := range append(l.spares, l.reserve) {
		if f != nil {
			errs = append(errs, f.file.Close())
		}
	}
	if l.bounds != nil && l.bounds.file != nil {
		errs = append(errs, l.bounds.file.Close())
	}
	l.next, l.spares, l.reserve, l.bounds = nil, nil, nil, nil
	return errors.Join(errs...)
}

func (l *Log) usableLocked() error { return l.err }

// Failed says that a write or fsync has failed; it is true before anybody else
// learns of it.
func (l *Log) Failed() bool { return l.failed.Load() }

// fail makes an error final. It is called by the log's own goroutines. OnFatal
// comes before callers get the error: raft panics when it gets one for a vote.
func (l *Log) fail(what string, err error) error {
	l.failOnce.Do(func() {
		err = fmt.Errorf("write-ahead log in %s failed and accepts nothing more: %s: %w", l.opts.Dir, what, err)
		l.failed.Store(true)
		if l.opts.OnFatal != nil {
			l.opts.OnFatal(err)
		} else {
			l.opts.Logger.Error("write-ahead log failed", "err", err)
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.err, l.fatal = err, err
		l.wakeAheadLocked()
		l.work.Signal()
		l.prepare.Signal()
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.fatal
}

// do queues a request and waits for the disk. It owns the request.
func (l *Log) do(r *request) error {
	l.mu.Lock()
	err := l.err
	if err == nil {
		err = l.knowLocked(r.group)
	}
	if err != nil {
		l.mu.Unlock()
		r.recycle()
		return err
	}
	if r.op == opAppend {
		r.pass = r.group.pass
		l.slowDownLocked(r)
		if err := l.err; err != nil {
			l.mu.Unlock()
			r.recycle()
			return err
		}
	}
	l.enqueueLocked(r)
	l.mu.Unlock()
	err = <-r.done
	r.recycle()
	return err
}

func (l *Log) enqueueLocked(r *request) {
	l.queue = append(l.queue, r)
	l.queuedBytes += r.size
	if r.lazy() {
		if l.lazies++; l.lazies < flushLazy {
			return
		}
	}
	l.work.Signal()
}
