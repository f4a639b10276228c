package partition

import (
	"fmt"

	"github.com/raftsman/raftsman/internal/record"
	"github.com/raftsman/raftsman/internal/replica/partition/txnstate"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// The types of txnstate that callers of a Partition use.
type (
	Transaction     = txnstate.Transaction
	OpenTransaction = txnstate.Open
	Marker          = txnstate.Marker
)

// Ending is what a marker has done to its producer's open batches.
type Ending uint8

// The endings.
const (
	Unchanged Ending = iota // the partition had the marker already
	Committed
	Aborted
)

// Write is a batch or a marker, with the conditions under which it is stored.
type Write struct {
	Batch []byte
	// Number is that of the batch's transaction, which its coordinator has durably extended to
	// this partition; 0 for a batch outside of any.
	Number int64
	Marker *Marker // instead of a batch
	Term   uint64  // see AppendIn; 0 is any
	All    bool    // see AppendAll
	// More says that the caller has further batches, and calls Flush of the partition's Queue after
	// the last. They can then share an entry.
	More bool
}

// Append stores a batch or a marker. Transactions need featurelevel.Transactions, which their
// coordinator has seen. Further errors: ErrTransactionOver, ErrEarlierTransaction.
func (p *Partition) Append(w Write, done func(AppendResult)) {
	p.append(pending{batch: w.Batch, number: w.Number, marker: w.Marker, term: w.Term, all: w.All, more: w.More, done: done})
}

// OpenNumber returns the number of a producer's open transaction, or 0 if none is open in that
// epoch, or this replica does not serve.
func (p *Partition) OpenNumber(producer int64, epoch int16) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if t := p.openNow[producer]; p.leading && t.Epoch == epoch {
		return max(t.Number, 0)
	}
	return 0
}

// OldestOpen returns the transaction that holds back this leader's last stable offset.
func (p *Partition) OldestOpen() (oldest OpenTransaction, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, t := range p.openNow {
		if !ok || t.First < oldest.First {
			oldest, ok = t, true
		}
	}
	return oldest, ok && p.leading && !p.restoring
}

// Outcomes returns the transactions that are open, and the aborted ones that the log still has.
func (p *Partition) Outcomes() (open []OpenTransaction, aborted []record.Aborted, err error) {
	p.applyMu.Lock()
	log, err := p.storedLocked()
	open, index, next := p.state.transactions.ListOpen(), p.state.transactions.Aborted(), p.next
	p.applyMu.Unlock()
	if err != nil {
		return nil, nil, err
	}
	aborted, err = p.abortReader.between(log, index, log.Start(), next)
	return open, aborted, err
}

// abortedBetween is abortReader.between for what this replica has applied.
func (p *Partition) abortedBetween(log *seglog.Log, from, to int64) ([]record.Aborted, error) {
	p.applyMu.Lock()
	index := p.state.transactions.Aborted()
	p.applyMu.Unlock()
	aborted, err := p.abortReader.between(log, index, max(from, log.Start()), to)
	if err != nil {
		return nil, fmt.Errorf("list the aborted transactions: %w", err)
	}
	return aborted, nil
}
