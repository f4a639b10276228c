package partition

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/record"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// outcome is what became of the batches of one entry.
type outcome struct {
	batches  []batchOutcome
	logStart int64
	logged   int64           // see AppendResult
	err      error           // of the entry as a whole
	room     [1]batchOutcome // for batches, which is usually one
}

type batchOutcome struct {
	base      int64
	duplicate bool   // of a batch that was stored before, at base
	ended     Ending // of a marker
	err       error
}

// ApplyBatch implements replication.StateMachine.
func (s *Solo) ApplyBatch(entries []*raft.Log) []any {
	s.p.applyMu.Lock()
	defer s.p.applyMu.Unlock()
	responses := make([]any, len(entries))
	for i, l := range entries {
		if l.Type != raft.LogCommand {
			continue
		}
		responses[i] = s.apply(l)
	}
	s.p.publish()
	return responses
}

// apply applies one entry. After an error the replica is broken: going on would
// leave a hole.
func (s *Solo) apply(l *raft.Log) *outcome {
	if s.p.broken != nil {
		return &outcome{err: s.p.broken}
	}
	out, err := s.applyCommand(l)
	if err != nil {
		s.fail(fmt.Errorf("apply entry %d of term %d: %w", l.Index, l.Term, err))
		return &outcome{err: s.p.broken}
	}
	return out
}

func (s *Solo) applyCommand(l *raft.Log) (*outcome, error) {
	c, err := decodeCommand(l.Extensions)
	if err != nil {
		return nil, err
	}
	return s.p.applyDecoded(l, c)
}

func (p *Partition) applyDecoded(l *raft.Log, c command) (*outcome, error) {
	if err := p.ensureLog(); err != nil {
		return nil, err
	}
	if p.state.refill != 0 && closedToRefill(c.kind) {
		return &outcome{err: ErrRefilling}, nil
	}
	switch c.kind {
	case kindRefillBegin, kindRefill, kindRefillEnd:
		return p.applyRefill(l, c)
	case kindBatches, kindOrderedBatches, kindResumedBatches:
		return p.applyBatches(l, c)
	case kindTermBatches:
		if uint64(c.arg[0]) != l.Term {
			return &outcome{err: ErrOtherTerm}, nil
		}
		return p.applyBatches(l, c)
	case kindTransactions:
		return p.applySteps(l, c)
	case kindEpochStart:
		p.beginEpoch(int32(l.Term), c.time)
		return &outcome{}, p.setSegmentBytes(c.arg[0])
	case kindLogStart:
		start := min(c.arg[0], p.log.State().Next)
		p.log.SetStart(start)
		p.state.epochs = p.state.epochs.trim(start)
		p.state.transactions.aborted = p.state.transactions.aborted.from(start)
		p.freeSoon(p.log)
	case kindReached:
		p.state.reached = laterOf(p.state.reached, c.arg)
	case kindExpire:
		p.state.producers.expire(c.arg[0], p.state.transactions.isOpen)
		p.state.transactions.expire(c.arg[0], c.time)
	case kindSegmentBytes:
		return &outcome{}, p.setSegmentBytes(c.arg[0])
	case kindRoll:
		p.log.Roll(c.arg[0])
	case kindCompact, kindGracedCompact:
		p.noteCompaction(c)
	case kindCompacted:
		p.state.graces = p.state.graces.confirmed(c.arg[0], after(c.time, c.arg[1]))
	}
	return &outcome{}, nil
}

func (p *Partition) beginEpoch(epoch int32, time int64) {
	p.state.epoch = epoch
	p.state.epochs = p.state.epochs.begin(epoch, p.log.State().Next)
	p.state.active.begin(p.log, time)
}

// laterOf compares assignments by epoch and generation.
func laterOf(a, b [2]int64) [2]int64 {
	if b[0] > a[0] || b[0] == a[0] && b[1] > a[1] {
		return b
	}
	return a
}

// closedToRefill tells the entries that mean nothing while a partition is filled.
func closedToRefill(k kind) bool {
	switch k {
	case kindBatches, kindTermBatches, kindOrderedBatches, kindResumedBatches, kindLogStart, kindCompact, kindGracedCompact:
		return true
	}
	return false
}

const defaultSegment = 256 << 20

// usableSegmentBytes returns the size that an entry gives new segments. Leaders of earlier
// versions have proposed 0 when they could not read their configuration: the default
// counts then, which is the same on all replicas.
func usableSegmentBytes(n int64) int64 {
	if n <= 0 || n > seglog.MaxSegmentBytes {
		return defaultSegment
	}
	return n
}

func (p *Partition) setSegmentBytes(n int64) error {
	p.state.segmentBytes = usableSegmentBytes(n)
	p.proposedSize.Store(p.state.segmentBytes)
	return p.log.SetSegmentBytes(p.state.segmentBytes)
}

func (p *Partition) applyBatches(l *raft.Log, c command) (*outcome, error) {
	out := new(outcome)
	out.batches = out.room[:0]
	begin := anywhereIfExpired
	switch c.kind {
	case kindOrderedBatches:
		begin = atZero
	case kindResumedBatches:
		begin = anywhere
	}
	for rest := l.Data; len(rest) > 0; {
		var b record.Batch
		var err error
		if b, rest, err = record.NextBatch(rest); err != nil {
			return nil, err
		}
		base, duplicate, err := p.applyOne(b, 0, int32(l.Term), c.time, begin)
		if err != nil && !isVerdict(err) {
			return nil, err
		}
		out.batches = append(out.batches, batchOutcome{base: base, duplicate: duplicate, err: err})
	}
	return p.completed(out, l), nil
}

// completed adds to an outcome what all its batches share.
func (p *Partition) completed(out *outcome, l *raft.Log) *outcome {
	out.logStart = p.log.Start()
	if !l.AppendedAt.IsZero() {
		out.logged = l.AppendedAt.UnixNano()
	}
	return out
}

// isVerdict tells an answer to a producer from a failure of the replica.
func isVerdict(err error) bool {
	return errors.Is(err, ErrOutOfOrderSequence) || errors.Is(err, ErrUnknownProducer) || errors.Is(err, ErrRefilling) || OutOfTransaction(err)
}

// applyOne stores a batch of the transaction with a number, or with 0 of none. A coordinator's
// batches in a transaction have no sequence numbers.
func (p *Partition) applyOne(b record.Batch, number int64, epoch int32, time int64, begin newcomers) (base int64, duplicate bool, err error) {
	id := b.ProducerID()
	first, last := b.BaseSequence(), int32(0)
	transaction := Transaction{id, b.ProducerEpoch(), number}
	if id >= 0 {
		if err := p.state.transactions.admit(transaction); err != nil {
			return -1, false, err
		}
	}
	inSequence := id >= 0 && (number == 0 || first >= 0)
	if inSequence {
		last = lastSequence(first, b.LastOffsetDelta())
		base, duplicate, err := p.state.producers.check(id, b.ProducerEpoch(), first, last, begin)
		if err != nil {
			return -1, false, err
		}
		if duplicate {
			return base, true, nil
		}
	}
	base = p.next
	if err := p.log.Append(b, base, epoch); err != nil {
		return -1, false, err
	}
	p.next = base + int64(b.LastOffsetDelta()) + 1
	p.state.active.begin(p.log, time)
	if number != 0 {
		p.state.transactions.extend(transaction, base, time)
	}
	if inSequence {
		p.state.producers.store(id, b.ProducerEpoch(), sequenced{first, last, base}, time)
	}
	return base, false, nil
}

// ensureLog opens the segments empty, when raft had no manifest to restore.
func (p *Partition) ensureLog() error {
	if p.log != nil {
		return nil
	}
	return p.openLog(seglog.State{})
}

func (p *Partition) openLog(st seglog.State) error {
	opts := p.cfg.Segments
	opts.Dir = p.logDir()
	opts.SegmentBytes, opts.OnDamage, opts.StandIn = p.state.segmentBytes, p.cfg.OnCorruptSegment, p.cfg.Placeholder
	opts.Late = p.Shared()
	log, err := seglog.Open(opts, st)
	if err != nil {
		p.damaged = damagedBy(err, p.cfg.Dir, st)
		return err
	}
	p.proposedSize.Store(p.state.segmentBytes)
	p.cfg.Placeholder = nil // what is restored later has its segments from others
	p.mu.Lock()
	p.log, p.next = log, st.Next
	p.mu.Unlock()
	return nil
}

// fail makes the replica broken, once.
func (s *Solo) fail(err error) {
	if s.p.broken != nil {
		return
	}
	s.p.broken = fmt.Errorf("%w: %w", ErrStorage, err)
	if errors.Is(err, seglog.ErrClosed) || s.p.removed.Load() {
		return // the replica is being closed
	}
	s.stopGroup()
	s.p.logger.Error("the replica can't apply committed entries and has stopped", "do", "fix the cause and restart the node; the log is intact", "err", err)
}

// Snapshot implements replication.StateMachine.
func (s *Solo) Snapshot() (raft.FSMSnapshot, error) {
	snap, err := s.p.capture()
	if err != nil {
		return nil, err
	}
	return snap, nil
}

func (p *Partition) capture() (*snapshot, error) {
	p.applyMu.Lock()
	defer p.applyMu.Unlock()
	if p.broken != nil {
		return nil, p.broken
	}
	if err := p.ensureLog(); err != nil {
		return nil, err
	}
	return &snapshot{log: p.log, sweep: p.sweepStaged, compacted: &p.compactor.durable, manifest: p.manifestAt(p.log.State())}, nil
}

// manifestAt takes one State: a compaction may end at any time, and what is pending has to fit.
// applyMu is held.
func (p *Partition) manifestAt(st seglog.State) Manifest {
	return Manifest{
		Log:          st,
		Epoch:        p.state.epoch,
		Epochs:       p.state.epochs,
		Producers:    p.state.producers.state(),
		ExpiredID:    p.state.producers.expired,
		Reached:      p.state.reached,
		SegmentBytes: p.state.segmentBytes,
		ActiveSince:  p.state.active.since,
		Compactions:  p.state.compactions.pending(st.Compacted.Seq),
		CompactSeq:   p.state.compactions.seq,
		Graces:       p.state.graces,
		Transactions: p.state.transactions.state(),
		Refill:       p.state.refill,
		Refilled:     p.state.refilled,
	}.versioned()
}

// Restore implements replication.StateMachine: at start it cuts the segments to
// the manifest; on a running follower it adopts the staged ones.
func (s *Solo) Restore(r io.ReadCloser) error {
	defer r.Close()
	b, err := io.ReadAll(io.LimitReader(r, maxManifest))
	if err != nil {
		return fmt.Errorf("read manifest: %w", err)
	}
	m, err := DecodeManifest(b)
	if err != nil {
		return err
	}
	return s.p.install(m)
}

func (p *Partition) install(m Manifest) error {
	p.stageMu.Lock()
	defer p.stageMu.Unlock()
	p.applyMu.Lock()
	defer p.applyMu.Unlock()
	if err := p.restore(m); err != nil {
		err = fmt.Errorf("%w: install the manifest at offset %d: %w", ErrStorage, m.Log.Next, err)
		if p.broken == nil {
			p.broken = err // unlike after fail the node opens the replica again by itself, and tells of the error
		}
		return err
	}
	p.publish()
	return nil
}

func (p *Partition) restore(m Manifest) error {
	if p.log != nil {
		if err := p.log.Close(); err != nil {
			return err
		}
	}
	err := seglog.Adopt(p.cfg.Segments.FS, p.logDir(), p.stagedDir(), m.Log)
	if err != nil && !errors.Is(err, seglog.ErrNotStaged) {
		return err
	}
	p.installing = nil
	p.mu.Lock()
	p.stagePin = nil // of a log that is closed; its segments were adopted
	p.mu.Unlock()
	p.state = state{
		epoch: m.Epoch, epochs: m.Epochs, reached: m.Reached, segmentBytes: m.SegmentBytes,
		producers:    restoreProducers(m.Producers, m.ExpiredID),
		compactions:  compactions{seq: m.CompactSeq, list: m.Compactions},
		graces:       m.Graces,
		transactions: restoreTransactions(m.Transactions),
		refill:       m.Refill,
		refilled:     m.Refilled,
	}
	p.compactor.durable.Store(m.Log.Compacted.Seq)
	if err := p.openLog(m.Log); err != nil {
		return err
	}
	p.state.active.begin(p.log, m.ActiveSince)
	p.tellCompactions()
	return nil
}
