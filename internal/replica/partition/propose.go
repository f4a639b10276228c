package partition

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/featurelevel"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// AppendResult answers an Append.
type AppendResult struct {
	BaseOffset int64 // of the batch's first record; -1 with an error
	LogStart   int64
	AppendTime int64  // ms, with LogAppendTime; else -1
	Logged     int64  // Unix nanoseconds: when raft handed its entry to the log; 0 with an error
	Ended      Ending // of a marker
	Err        error
}

// pending is a batch that waits for its place in an entry, and then for its commit.
type pending struct {
	batch   []byte
	number  int64   // of the batch's transaction, or 0
	marker  *Marker // instead of a batch
	term    uint64  // in which it counts; 0 is any
	done    func(AppendResult)
	all     bool // see AppendAll
	copies  int  // replicas that must have it; 0 is a majority
	resumed bool // its producer may begin with it (resume.go)
	// appendTime is the batch's, once it is in an entry; 0 with CreateTime.
	appendTime int64
}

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
	// maxQueued bounds what waits for a slow commit, in bytes; clients are
	// asked to retry beyond it.
	maxQueued = 64 << 20
)

// Append stores one record batch. It never blocks; done is called exactly
// once, on any goroutine: after the batch is committed and applied here, or
// when it is known to be refused. With ErrNotLeader the batch may or may not
// have been stored. The batch belongs to the partition from now on.
func (p *Partition) Append(batch []byte, done func(AppendResult)) {
	p.append(pending{batch: batch, done: done})
}

// AppendIn is Append for a batch that counts only if it is committed in the
// given term: what was decided by the state of one term of leadership can't get
// into the log of a later one.
func (p *Partition) AppendIn(term uint64, batch []byte, done func(AppendResult)) {
	p.append(pending{batch: batch, term: term, done: done})
}

func (p *Partition) append(it pending) {
	if err := p.enqueue(it); err != nil {
		refuse([]pending{it}, err)
	}
}

func (p *Partition) enqueue(it pending) error {
	s := p.currentSettings()
	var b seglog.Batch
	var err error
	if it.marker == nil {
		b, err = p.check(&it, &s)
	}
	if err != nil {
		return err
	}
	if g := p.opened.Load(); g != nil && g.Stopped() != nil {
		return g.Stopped()
	}
	if it.all {
		it.copies = p.copiesWanted(s.MinInSync)
	}
	if it.copies > 0 {
		err = p.checkInSync(it.copies)
	}
	p.queueMu.Lock()
	defer p.queueMu.Unlock()
	// Before any refusal that clients retry, so that a later batch does not overtake this one.
	it.resumed = len(p.strangers) > 0 && b != nil && p.strangers.resumes(b, p.cfg.Now())
	if err != nil {
		return err
	}
	if !p.accepting {
		return ErrNotTaken
	}
	if p.queued > maxQueued {
		return ErrBusy
	}
	resting := len(p.queue) == 0 || p.gathersLocked()
	p.queue = append(p.queue, it)
	p.queued += len(b)
	if resting && !p.gathersLocked() {
		p.poke()
	}
	return nil
}

// gathersLocked says that what is queued waits for more, or for an entry to land.
func (p *Partition) gathersLocked() bool {
	if p.flying == 0 || p.queued >= worthBytes {
		return false
	}
	return p.flying >= fewInFlight || p.taken >= manyBatches && len(p.queue) < p.taken
}

// ErrBusy: more is waiting to be committed than the leader keeps in memory.
var ErrBusy = errors.New("too much is waiting to be committed, try again")

// flight is an entry on its way through raft.
type flight struct {
	future raft.ApplyFuture
	items  []pending
	began  time.Time
}

// lead is one term of leadership. It returns when ctx ends or the term was lost.
func (p *Partition) lead(ctx context.Context, term uint64) {
	size := p.segmentBytes()
	for told := ""; ; {
		err := p.group.Propose(nil, p.command(kindEpochStart, size)).Error()
		if err == nil {
			break
		}
		if ctx.Err() != nil || !p.stillLeads(term) {
			return
		}
		if err.Error() != told {
			told = err.Error()
			p.logger.Warn("the first entry of a new leader failed, retrying", "term", term, "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(20 * time.Millisecond):
		}
	}
	p.began()
	p.logger.Info("leading the partition", "term", term, "high_watermark", p.highWatermark())

	flights := make(chan flight, maxInFlight-1)
	completed := make(chan struct{})
	go func() {
		defer close(completed)
		var waits sync.WaitGroup
		for f := range flights {
			if answers := p.complete(f); len(answers) > 0 {
				waits.Go(func() { p.answerLater(ctx, f.future.Index(), answers) })
			}
			p.landed()
		}
		waits.Wait()
	}()
	keeper := p.startKeeper(ctx)
	p.propose(ctx, flights, size)
	close(flights)
	<-completed
	<-keeper
}

// accept opens the queue when raft leads here, before the term's first entry
// was applied even: a client that was told of the new leader need not come
// twice. It refuses what is left when raft does not.
func (p *Partition) accept(leading bool) {
	p.queueMu.Lock()
	p.accepting = leading
	var left []pending
	if !leading {
		left = p.queue
		p.queue, p.queued = nil, 0
	}
	p.queueMu.Unlock()
	refuse(left, ErrNotLeader)
}

// Takes says whether Append takes batches: raft leads here.
func (p *Partition) Takes() bool {
	p.queueMu.Lock()
	defer p.queueMu.Unlock()
	return p.accepting
}

func (p *Partition) stillLeads(term uint64) bool {
	s := p.group.Status()
	return s.Leading && s.Term == term
}

func (p *Partition) highWatermark() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.offsets.HighWatermark
}

// propose turns what is queued into entries until ctx ends. size is that of new
// segments, by the last entry that said so.
func (p *Partition) propose(ctx context.Context, flights chan<- flight, size int64) {
	for {
		for ctx.Err() == nil {
			items := p.take(size)
			if len(items) == 0 {
				break
			}
			if items = p.answerRepeats(items); len(items) == 0 {
				p.landed()
				continue
			}
			if now := p.segmentBytes(); now != size {
				size = now
				p.group.Propose(nil, p.command(kindSegmentBytes, size)) // if it is lost the keeper sees to it
			}
			p.stamp(items)
			head := p.head(items)
			began := time.Now()
			data := gather(items)
			f := flight{p.group.Propose(data, head), items, began}
			// Blocks while enough is in flight; what comes meanwhile shares the
			// next entry. The completer always ends: raft answers every future.
			flights <- f
			if wait := p.group.Pace(len(data)); wait > 0 {
				select {
				case <-time.After(wait):
				case <-ctx.Done():
				}
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-p.ready:
		}
	}
}

// head returns the command of an entry with batches.
func (p *Partition) head(items []pending) []byte {
	idempotent := func(it pending) bool { return seglog.Batch(it.batch).ProducerID() >= 0 }
	switch first := items[0]; {
	case slices.ContainsFunc(items, func(it pending) bool { return it.transactional() }):
		c := command{kind: kindTransactions, time: p.cfg.Now().UnixMilli(), arg: [2]int64{int64(first.term), int64(atZero)}}
		if first.resumed {
			c.arg[1] = int64(anywhere)
		}
		for i := range items {
			c.steps = append(c.steps, items[i].step())
		}
		return c.encode()
	case first.term != 0:
		return p.command(kindTermBatches, int64(first.term))
	case first.resumed:
		return p.command(kindResumedBatches)
	case slices.ContainsFunc(items, idempotent) && p.atLevel(featurelevel.Integrity):
		return p.command(kindOrderedBatches)
	}
	return p.command(kindBatches)
}

// take removes the batches of one entry from the queue, while new segments are of
// a size; none while proposals are held back or gather.
func (p *Partition) take(size int64) []pending {
	most := math.MaxInt
	if size < smallSegment {
		most = smallEntry
	}
	p.queueMu.Lock()
	defer p.queueMu.Unlock()
	if p.holds > 0 || len(p.queue) == 0 || p.gathersLocked() {
		return nil
	}
	p.flying++
	n, bytes := 0, 0
	for n < min(len(p.queue), most) && (n == 0 || bytes+len(p.queue[n].batch) <= maxEntryBytes && p.queue[n].term == p.queue[0].term && p.queue[n].resumed == p.queue[0].resumed) {
		if p.queue[n].transactional() {
			if most = min(most, maxSteps); n >= most {
				break
			}
		}
		bytes += len(p.queue[n].batch)
		n++
	}
	items := p.queue[:n:n]
	p.taken = n
	p.queue = p.queue[n:]
	p.queued -= bytes
	if len(p.queue) == 0 {
		p.queue = nil
	}
	return items
}

// gather makes the entry's data: a single batch as it is, several copied together.
func gather(items []pending) []byte {
	if len(items) == 1 {
		return items[0].batch
	}
	size := 0
	for _, it := range items {
		size += len(it.batch)
	}
	data := make([]byte, 0, size)
	for _, it := range items {
		data = append(data, it.batch...)
	}
	return data
}

// complete waits for an entry and answers its producers. It returns the answers that have to
// wait for more replicas.
func (p *Partition) complete(f flight) (later []heldAnswer) {
	if err := f.future.Error(); err != nil {
		refuse(f.items, proposeError(err))
		return nil
	}
	p.commitsSlowly.Store(time.Since(f.began) > slowCommit)
	out, ok := f.future.Response().(*outcome)
	switch {
	case !ok:
		refuse(f.items, ErrStorage)
	case out.err != nil:
		refuse(f.items, out.err)
	case len(out.batches) != len(f.items):
		refuse(f.items, ErrStorage)
	default:
		p.committed(f, out)
		for i, it := range f.items {
			b := out.batches[i]
			r := AppendResult{BaseOffset: b.base, LogStart: out.logStart, AppendTime: p.appendTime(it, b), Logged: out.logged, Ended: b.ended, Err: b.err}
			if errors.Is(b.err, ErrUnknownProducer) {
				p.queueMu.Lock()
				p.strangers.refused(it.batch, p.cfg.Now())
				p.queueMu.Unlock()
			}
			if it.copies > 0 && b.err == nil {
				later = append(later, heldAnswer{it, r})
			} else {
				it.done(r)
			}
		}
	}
	return later
}

func refuse(items []pending, err error) {
	for _, it := range items {
		it.done(AppendResult{BaseOffset: -1, LogStart: -1, AppendTime: -1, Err: err})
	}
}

// proposeError: whatever raft says, the client asks for the leader and tries again.
func proposeError(err error) error { return errors.Join(ErrNotLeader, err) }
