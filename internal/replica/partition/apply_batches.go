package partition

import (
	"errors"
	"fmt"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition/producers"
)

// applyBatches applies record batches that belong to no transaction.
func (p *Partition) applyBatches(e entry) (*outcome, error) {
	start := producers.AnywhereIfExpired
	switch {
	case e.kind == kindTermBatches && uint64(e.arg[0]) != e.term:
		return &outcome{err: ErrOtherTerm}, nil
	case e.kind == kindOrderedBatches:
		start = producers.AtZero
	case e.kind == kindResumedBatches:
		start = producers.Anywhere
	}
	out := &outcome{logStart: p.state.tiers.Start, logged: e.logged}
	out.batches = out.room[:0]
	for rest := e.data; len(rest) > 0; {
		b, after, err := record.NextBatch(rest)
		if err != nil {
			return nil, err
		}
		one := p.applyRecords(b, 0, start, e)
		if one.err != nil && !isRefusal(one.err) {
			return nil, one.err
		}
		out.batches, rest = append(out.batches, one), after
	}
	return out, nil
}

// isRefusal reports whether an error is a response for the producer, not a failure of the replica.
func isRefusal(err error) bool {
	return errors.Is(err, ErrOutOfOrderSequence) || errors.Is(err, ErrUnknownProducer) || errors.Is(err, ErrRefilling) || OutOfTransaction(err) ||
		errors.Is(err, ErrSealed) || errors.Is(err, ErrMirrored)
}

// applyRecords stores one batch at the next offset, unless it is a duplicate or refused. number
// is that of its transaction, or 0.
func (p *Partition) applyRecords(b record.Batch, number int64, start producers.Start, e entry) batchOutcome {
	from := producers.BatchOf(b)
	if err := p.state.refusal(from.ID); err != nil {
		if base, duplicate, _ := p.state.producers.Check(from, start); duplicate {
			return batchOutcome{base: base, duplicate: true}
		}
		return batchOutcome{base: -1, err: err}
	}
	transaction := Transaction{ProducerID: from.ID, Epoch: from.Epoch, Number: number}
	if from.ID >= 0 {
		if err := p.state.transactions.Admit(transaction); err != nil {
			return batchOutcome{base: -1, err: err}
		}
	}
	// A coordinator's batches in a transaction have no sequence numbers.
	sequenced := from.ID >= 0 && (number == 0 || from.First >= 0)
	if sequenced {
		if base, duplicate, err := p.state.producers.Check(from, start); err != nil {
			return batchOutcome{base: -1, err: err}
		} else if duplicate {
			return batchOutcome{base: base, duplicate: true}
		}
	}
	base := p.next
	if err := p.appendAt(b, base, e); err != nil {
		return batchOutcome{base: -1, err: err}
	}
	if number != 0 {
		p.state.transactions.Extend(transaction, base, e.time)
	}
	if sequenced {
		p.state.producers.Store(from, base, e.time)
	}
	return batchOutcome{base: base}
}

// appendAt adds a batch of an entry to the segments, at the offset base.
func (p *Partition) appendAt(b record.Batch, base int64, e entry) error {
	if err := p.log.AppendFrom(p.originOf(b, e.log), b, base, int32(e.term)); err != nil {
		return err
	}
	p.next = base + int64(b.LastOffsetDelta()) + 1
	p.state.active.begin(p.log, e.time)
	if p.currentSettings().CleanupCompact {
		p.cfg.Segments.Writer.Scheduler().Dirtied(int64(len(b)))
	}
	if b.LogAppendTime() && !p.state.foreign() {
		p.state.appendTime = max(p.state.appendTime, b.MaxTimestamp())
	}
	return nil
}

// applySteps applies the batches and markers of a kindTransactions command.
func (p *Partition) applySteps(e entry) (*outcome, error) {
	if term := uint64(e.arg[0]); term != 0 && term != e.term {
		return &outcome{err: ErrOtherTerm}, nil
	}
	out := &outcome{batches: make([]batchOutcome, len(e.steps)), logStart: p.state.tiers.Start, logged: e.logged}
	rest := e.data
	for i, s := range e.steps {
		one := batchOutcome{base: -1, err: ErrRefilling}
		if s.op != stepBatch {
			one = p.applyMarker(s.marker, e)
		} else {
			b, after, err := record.NextBatch(rest)
			if err != nil {
				return nil, err
			}
			if rest = after; p.state.refill == 0 {
				one = p.applyRecords(b, s.marker.Number, producers.Start(e.arg[1]), e)
			}
		}
		if one.err != nil && !isRefusal(one.err) {
			return nil, one.err
		}
		out.batches[i] = one
	}
	if len(rest) > 0 {
		return nil, fmt.Errorf("%d bytes of the entry have no step", len(rest))
	}
	return out, nil
}

// applyMarker finishes a transaction, and stores its marker unless that is a repeat or the
// partition is being restored or mirrored. A sealed one stores only the markers of its open transactions.
func (p *Partition) applyMarker(m Marker, e entry) batchOutcome {
	restoring := p.state.foreign()
	if restoring && m.Number == 0 {
		return batchOutcome{base: -1}
	}
	marker, store, err := p.state.transactions.Finish(m, e.time)
	if !store || restoring || p.state.refusal(m.ProducerID) != nil {
		return batchOutcome{base: -1, err: err}
	}
	out := batchOutcome{base: p.next, ended: Aborted}
	if marker.Commit {
		out.ended = Committed
	}
	out.err = p.appendMarker(marker, p.next, e.time, e)
	return out
}

// appendMarker stores a marker, and closes its producer's open transaction.
func (p *Partition) appendMarker(m record.Marker, offset, timestamp int64, e entry) error {
	m.Link = p.state.transactions.Link(m)
	if err := p.appendAt(m.Batch(timestamp), offset, e); err != nil {
		return err
	}
	p.state.transactions.Close(m, offset)
	p.state.shares.NoteMarker(offset)
	return nil
}
