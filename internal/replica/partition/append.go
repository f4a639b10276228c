package partition

import (
	"errors"
	"slices"

	"github.com/raftsman/raftsman/internal/record"
	"github.com/raftsman/raftsman/internal/replica/partition/producers"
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
	more    bool // see Write.More
	copies  int  // replicas that must have it; 0 is a majority
	resumed bool // its producer may begin with it (resume.go)
	// appendTime is the batch's, once it is in an entry; 0 with CreateTime.
	appendTime int64
}

func (p *Partition) append(it pending) {
	if err := p.enqueue(it); err != nil {
		refuse([]pending{it}, err)
	}
}

func (p *Partition) enqueue(it pending) error {
	s, g := p.currentSettings(), p.group
	var b record.Batch
	var err error
	if it.marker == nil {
		b, err = p.check(&it, &s)
	}
	if err != nil {
		return err
	}
	if raft := g.opened(); raft != nil && raft.Stopped() != nil {
		return raft.Stopped()
	}
	if it.all {
		it.copies = g.copiesWanted(s.MinInSync)
	}
	if it.copies > 0 {
		err = g.checkInSync(it.copies)
	}
	g.queueMu.Lock()
	defer g.queueMu.Unlock()
	// Before any refusal that clients retry, so that a later batch does not overtake this one.
	it.resumed = len(p.refused) > 0 && b != nil && p.refused.Resumes(b, p.cfg.Now())
	if err != nil {
		return err
	}
	if !g.accepting || p.left() {
		return ErrNotTaken
	}
	if p.queued > maxQueued || g.queued > maxQueuedInAll {
		return ErrBusy
	}
	g.pushLocked(p, it)
	if (!it.more || g.queued >= maxEntryBytes) && !g.gathersLocked() {
		g.poke()
	}
	return nil
}

// ErrBusy: more is waiting to be committed than the leader keeps in memory.
var ErrBusy = errors.New("too much is waiting to be committed, try again")

// Takes says whether Append takes batches: raft leads here.
func (p *Partition) Takes() bool {
	p.group.queueMu.Lock()
	defer p.group.queueMu.Unlock()
	return p.group.accepting && !p.left()
}

// head returns the command of an entry with batches.
func (p *Partition) head(items []pending) []byte {
	idempotent := func(it pending) bool { return record.Batch(it.batch).ProducerID() >= 0 }
	switch first := items[0]; {
	case slices.ContainsFunc(items, func(it pending) bool { return it.transactional() }):
		c := command{kind: kindTransactions, time: p.cfg.Now().UnixMilli(), arg: [2]int64{int64(first.term), int64(producers.AtZero)}}
		if first.resumed {
			c.arg[1] = int64(producers.Anywhere)
		}
		for i := range items {
			c.steps = append(c.steps, items[i].step())
		}
		return c.encode()
	case first.term != 0:
		return p.command(kindTermBatches, int64(first.term))
	case first.resumed:
		return p.command(kindResumedBatches)
	case slices.ContainsFunc(items, idempotent) && p.cfg.allows(kindOrderedBatches):
		return p.command(kindOrderedBatches)
	}
	return p.command(kindBatches)
}

// answer answers the batches of a committed item. It adds those to later that have to wait for
// more replicas.
func (p *Partition) answer(batches []pending, out *outcome, later []heldAnswer) []heldAnswer {
	for i, it := range batches {
		b := out.batches[i]
		r := AppendResult{BaseOffset: b.base, LogStart: out.logStart, AppendTime: p.appendTime(it, b), Logged: out.logged, Ended: b.ended, Err: b.err}
		if errors.Is(b.err, ErrUnknownProducer) {
			p.group.queueMu.Lock()
			p.refused.Add(it.batch, p.cfg.Now())
			p.group.queueMu.Unlock()
		}
		if it.copies > 0 && b.err == nil {
			later = append(later, heldAnswer{it, r})
		} else {
			it.done(r)
		}
	}
	return later
}

// commit proposes one command beside the queue, and waits until it was applied.
func (p *Partition) commit(data []byte, k kind, arg ...int64) error {
	f := p.Group().Propose(data, p.group.machine.encode([]item{{p: p, head: p.command(k, arg...), bytes: len(data)}}))
	if err := f.Error(); err != nil {
		return proposeError(err)
	}
	return outcomeOf(f.Response(), 0).err
}

func refuse(items []pending, err error) {
	for _, it := range items {
		it.done(AppendResult{BaseOffset: -1, LogStart: -1, AppendTime: -1, Err: err})
	}
}
