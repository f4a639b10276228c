package partition

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/replica/partition/producers"
	"github.com/raftsman/raftsman/internal/replica/partition/txnstate"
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
	var out *outcome
	c, err := decodeCommand(l.Extensions)
	if err == nil {
		out, err = s.p.apply(l, c, l.Data)
	}
	if err != nil {
		s.fail(fmt.Errorf("apply entry %d of term %d: %w", l.Index, l.Term, err))
		return &outcome{err: s.p.broken}
	}
	return out
}

// An entry is a committed command with what its raft entry adds.
type entry struct {
	command
	data   []byte // the command's record batches
	term   uint64
	logged int64 // see AppendResult
}

// apply applies one command of the raft entry l. A refusal is in the outcome. An error means that
// the partition may hold a part of the command, and must apply nothing more. The caller holds
// applyMu, and calls publish afterwards.
func (p *Partition) apply(l *raft.Log, c command, data []byte) (*outcome, error) {
	if err := p.ensureLog(); err != nil {
		return nil, err
	}
	spec := &kinds[c.kind]
	if p.state.refill != 0 && spec.flags&notWhileRestoring != 0 {
		return &outcome{err: ErrRefilling}, nil
	}
	e := entry{command: c, data: data, term: l.Term}
	if !l.AppendedAt.IsZero() {
		e.logged = l.AppendedAt.UnixNano()
	}
	return spec.apply(p, e)
}

func (p *Partition) applyEpochStart(e entry) (*outcome, error) {
	p.beginEpoch(int32(e.term), e.time)
	return p.applySegmentBytes(e)
}

func (p *Partition) applySegmentBytes(e entry) (*outcome, error) {
	p.state.segmentBytes = usableSegmentBytes(e.arg[0])
	p.proposedSize.Store(p.state.segmentBytes)
	return &outcome{}, p.log.SetSegmentBytes(p.state.segmentBytes)
}

func (p *Partition) applyLogStart(e entry) (*outcome, error) {
	start := min(e.arg[0], p.log.State().Next)
	p.log.SetStart(start)
	p.state.epochs = p.state.epochs.trim(start)
	p.state.transactions.Trim(start)
	p.freeSoon(p.log)
	return &outcome{}, nil
}

func (p *Partition) applyReached(e entry) (*outcome, error) {
	p.state.reached = laterOf(p.state.reached, e.arg)
	return &outcome{}, nil
}

func (p *Partition) applyExpire(e entry) (*outcome, error) {
	p.state.producers.Expire(e.arg[0], p.state.transactions.IsOpen)
	p.state.transactions.Expire(e.arg[0], e.time)
	return &outcome{}, nil
}

func (p *Partition) applyRoll(e entry) (*outcome, error) {
	p.log.Roll(e.arg[0])
	return &outcome{}, nil
}

// applyCompact only records a compaction. The Compactor carries it out later.
func (p *Partition) applyCompact(e entry) (*outcome, error) {
	all := &p.state.compactions
	all.seq++
	next := Compaction{
		Seq: all.seq, UpTo: min(max(e.arg[0], 0), p.next), Time: e.time, Horizon: after(e.time, e.arg[1]), SegmentBytes: p.state.segmentBytes,
	}
	if e.kind == kindGracedCompact {
		next.Cutoff = p.state.graces.cutoff(e.time)
		p.state.graces = p.state.graces.with(next)
	}
	all.list = append(all.pending(p.log.Compacted().Seq), next)
	if n := len(all.list); n > maxCompactions {
		all.list = all.list[n-maxCompactions:]
	}
	p.tellCompactions()
	return &outcome{}, nil
}

func (p *Partition) applyCompacted(e entry) (*outcome, error) {
	p.state.graces = p.state.graces.confirmed(e.arg[0], after(e.time, e.arg[1]))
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
		Producers:    p.state.producers.Snapshot(),
		ExpiredID:    p.state.producers.Expired(),
		Reached:      p.state.reached,
		SegmentBytes: p.state.segmentBytes,
		ActiveSince:  p.state.active.since,
		Compactions:  p.state.compactions.pending(st.Compacted.Seq),
		CompactSeq:   p.state.compactions.seq,
		Graces:       p.state.graces,
		Transactions: p.state.transactions.Snapshot(),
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
		producers:    producers.Restore(m.Producers, m.ExpiredID),
		compactions:  compactions{seq: m.CompactSeq, list: m.Compactions},
		graces:       m.Graces,
		transactions: txnstate.Restore(m.Transactions),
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
