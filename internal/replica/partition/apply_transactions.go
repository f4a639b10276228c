package partition

import (
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/record"
)

// applySteps applies a kindTransactions entry.
func (p *Partition) applySteps(l *raft.Log, c command) (*outcome, error) {
	if term := uint64(c.arg[0]); term != 0 && term != l.Term {
		return &outcome{err: ErrOtherTerm}, nil
	}
	out := &outcome{batches: make([]batchOutcome, len(c.steps))}
	rest := l.Data
	for i, s := range c.steps {
		var err error
		one := &out.batches[i]
		if s.op != stepBatch {
			one.base, one.ended, err = p.applyMarker(s.marker, int32(l.Term), c.time)
		} else {
			var b record.Batch
			if b, rest, err = record.NextBatch(rest); err != nil {
				return nil, err
			}
			if err = ErrRefilling; p.state.refill == 0 {
				one.base, one.duplicate, err = p.applyOne(b, s.marker.Number, int32(l.Term), c.time, newcomers(c.arg[1]))
			}
		}
		if err != nil && !isVerdict(err) {
			return nil, err
		}
		if one.err = err; err != nil {
			one.base = -1
		}
	}
	if len(rest) > 0 {
		return nil, fmt.Errorf("%d bytes of the entry have no step", len(rest))
	}
	return p.completed(out, l), nil
}

// applyMarker finishes a transaction. Repeating it changes nothing, so a delayed marker cannot
// end the producer's next transaction.
func (p *Partition) applyMarker(m Marker, term int32, now int64) (offset int64, ended Ending, err error) {
	s := &p.state.transactions
	open, isOpen := s.open[m.ProducerID]
	if m.Number == 0 { // from an operator
		switch {
		case !isOpen || p.state.refill != 0:
			return -1, Unchanged, nil
		case m.Epoch != open.Epoch:
			return -1, Unchanged, ErrProducerEpoch
		}
		m.Number, m.Commit = open.Number, false
	}
	if m.Number <= s.finished[m.ProducerID].Number {
		return -1, Unchanged, nil
	}
	s.finish(finished{m.Transaction, m.CoordinatorEpoch, now})
	if p.state.refill != 0 || open.Number > m.Number {
		return -1, Unchanged, nil
	}
	// An earlier transaction is open only if its marker was lost with a majority of the replicas.
	commit := m.Commit && (!isOpen || open.Number == m.Number)
	offset = p.next
	marker := record.Marker{ProducerID: m.ProducerID, Epoch: m.Epoch, Commit: commit, CoordinatorEpoch: m.CoordinatorEpoch}
	if err := p.appendMarker(marker, offset, term, now, now); err != nil {
		return -1, Unchanged, err
	}
	if commit {
		return offset, Committed, nil
	}
	return offset, Aborted, nil
}

// appendMarker stores a marker, and closes its producer's open transaction.
func (p *Partition) appendMarker(m record.Marker, offset int64, term int32, timestamp, now int64) error {
	s := &p.state.transactions
	m.Link = nil
	if open, ok := s.open[m.ProducerID]; ok && !m.Commit {
		m.Link = &record.AbortLink{First: open.First, Previous: s.aborted.last()}
	}
	if err := p.log.Append(m.Batch(timestamp), offset, term); err != nil {
		return err
	}
	if m.Link != nil {
		s.aborted = s.aborted.with(record.Aborted{ProducerID: m.ProducerID, First: m.Link.First, Marker: offset})
	}
	s.close(m.ProducerID)
	p.next = offset + 1
	p.state.active.begin(p.log, now)
	return nil
}

// restoredNumber stands for the numbers of restored transactions, which a backup does not have.
const restoredNumber = -1

// fillOne stores a batch from a backup at its own offset, and follows its transaction.
func (p *Partition) fillOne(b record.Batch, term int32, now int64) error {
	if m, ok := b.Marker(); ok && b.LastOffsetDelta() == 0 {
		return p.appendMarker(m, b.BaseOffset(), term, b.MaxTimestamp(), now)
	}
	if err := p.log.Append(b, b.BaseOffset(), term); err != nil {
		return err
	}
	if b.Transactional() && !b.Control() && b.NumRecords() > 0 {
		p.state.transactions.extend(Transaction{b.ProducerID(), b.ProducerEpoch(), restoredNumber}, b.BaseOffset(), now)
	}
	p.next = b.LastOffset() + 1
	p.state.active.begin(p.log, now)
	return nil
}

// abortRestored ends the transactions that were open when the backup was made.
func (p *Partition) abortRestored(term int32, now int64) error {
	for _, t := range p.state.transactions.listOpen() {
		if err := p.appendMarker(record.Marker{ProducerID: t.ProducerID, Epoch: t.Epoch, CoordinatorEpoch: -1}, p.next, term, now, now); err != nil {
			return err
		}
	}
	return nil
}
