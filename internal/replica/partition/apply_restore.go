package partition

import (
	"fmt"

	"github.com/raftsman/raftsman/internal/model/record"
)

func (p *Partition) applyRefillBegin(e entry) (*outcome, error) {
	token, offset := e.arg[0], e.arg[1]
	switch {
	case p.state.refill == token:
		return &outcome{}, nil
	case p.state.refill != 0:
		return &outcome{err: fmt.Errorf("%w, another one", ErrRefilling)}, nil
	case p.next != 0 || p.state.tiers.Start != 0:
		return &outcome{err: fmt.Errorf("%w: its offsets go from %d to %d", ErrNotEmpty, p.state.tiers.Start, p.next)}, nil
	}
	if err := p.log.Begin(offset); err != nil {
		return nil, err
	}
	p.state.refill, p.next = token, offset
	p.state.tiers = p.state.tiers.WithStart(offset)
	p.state.shares.Trim(offset)
	return &outcome{}, nil
}

// applyRefill stores batches at their own offsets. It does not record their producers, whose ids
// belong to another cluster.
func (p *Partition) applyRefill(e entry) (*outcome, error) {
	if p.state.refill == 0 || p.state.refill != e.arg[0] {
		return &outcome{err: ErrNoRefill}, nil
	}
	for rest := e.data; len(rest) > 0; {
		var b record.Batch
		var err error
		if b, rest, err = record.NextBatch(rest); err != nil {
			return nil, err
		}
		base := b.BaseOffset()
		switch {
		case b.LastOffset() < p.next:
			continue // the batch is already stored
		case base < p.next:
			return &outcome{err: fmt.Errorf("%w: a batch from %d to %d, where the next offset is %d", ErrRefillData, base, b.LastOffset(), p.next)}, nil
		}
		if err := p.fillOne(b, e); err != nil {
			return nil, err
		}
	}
	return &outcome{}, nil
}

// restoredNumber stands for the numbers of restored transactions, which a backup does not have.
const restoredNumber = -1

// fillOne stores a batch from another cluster at its own offset, and tracks its transaction.
func (p *Partition) fillOne(b record.Batch, e entry) error {
	if m, ok := b.Marker(); ok && b.LastOffsetDelta() == 0 {
		return p.appendMarker(m, b.BaseOffset(), b.MaxTimestamp(), e)
	}
	if err := p.appendAt(b, b.BaseOffset(), e); err != nil {
		return err
	}
	if b.Transactional() && !b.Control() && b.NumRecords() > 0 {
		p.state.transactions.Extend(Transaction{ProducerID: b.ProducerID(), Epoch: b.ProducerEpoch(), Number: restoredNumber}, b.BaseOffset(), e.time)
	}
	return nil
}

// applyRefillEnd ends a restore, and aborts the transactions that were open when the backup was made.
func (p *Partition) applyRefillEnd(e entry) (*outcome, error) {
	start, next := e.arg[0], e.arg[1]
	switch {
	case p.state.refill == 0:
		return &outcome{err: ErrNoRefill}, nil
	case next < p.next || start < p.state.tiers.Start || start > next:
		return &outcome{err: fmt.Errorf("%w: end with offsets from %d to %d, where there are %d to %d",
			ErrRefillData, start, next, p.state.tiers.Start, p.next)}, nil
	}
	p.state.refill, p.state.refilled = 0, p.state.refill
	p.log.Skip(next)
	p.next = next
	if _, err := p.abortOpen(e); err != nil {
		return nil, err
	}
	p.setTiers(p.state.tiers.WithStart(start))
	return &outcome{}, nil
}

// abortOpen aborts all open transactions, and returns their number.
func (p *Partition) abortOpen(e entry) (int, error) {
	open := p.state.transactions.ListOpen()
	for _, t := range open {
		abort := record.Marker{ProducerID: t.ProducerID, Epoch: t.Epoch, CoordinatorEpoch: -1}
		if err := p.appendMarker(abort, p.next, e.time, e); err != nil {
			return 0, err
		}
	}
	return len(open), nil
}
