package partition

import (
	"fmt"
	"maps"
	"slices"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition/txnstate"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// The types of txnstate that callers of a Partition use.
type (
	Transaction     = txnstate.Transaction
	OpenTransaction = txnstate.Open
	Marker          = txnstate.Marker
)

// Ending is a marker's effect on its producer's open transaction.
type Ending uint8

// The values of Ending.
const (
	Unchanged Ending = iota // the partition had the marker already
	Committed
	Aborted
)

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
	return oldest, ok && p.leading && !p.restoring && !p.mirror.Load().open()
}

// Overdue returns OldestOpen if it began before a time in Unix ms, and waits for a coordinator of this cluster.
// A mirrored or restored transaction does not, nor does one that an adoption has reopened with its outcome.
func (p *Partition) Overdue(before int64) (Transaction, bool) {
	t, ok := p.OldestOpen()
	return t.Transaction, ok && t.Number > 0 && t.Since > sinceCommitted && t.Since < before
}

// OpenByProducer returns the transactions that are open in what this replica has applied.
func (p *Partition) OpenByProducer() map[int64]Transaction {
	p.mu.Lock()
	defer p.mu.Unlock()
	open := make(map[int64]Transaction, len(p.openNow))
	for id, t := range p.openNow {
		open[id] = t.Transaction
	}
	return open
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

// Producer is what the partition remembers of an idempotent producer.
type Producer struct {
	ID           int64
	Epoch        int16
	LastSequence int32
	LastTime     int64 // Unix ms of the producer's last batch, by the leader's clock
	// CoordinatorEpoch comes from the producer's last marker. OpenAt is the first offset of its open
	// transaction. Either may be -1.
	CoordinatorEpoch int32
	OpenAt           int64
}

// Producers lists the idempotent producers that this replica has applied, by id. It fails with ErrNotLeader
// once it is closed, or with ErrRefilling, which is how a backup notices a restore in progress.
func (p *Partition) Producers() ([]Producer, error) {
	if p.Closed() {
		return nil, ErrNotLeader
	}
	p.applyMu.Lock()
	defer p.applyMu.Unlock()
	if p.state.refill != 0 {
		return nil, ErrRefilling
	}
	all := make(map[int64]*Producer)
	of := func(id int64, epoch int16, time int64) *Producer {
		if all[id] == nil {
			all[id] = &Producer{ID: id, LastSequence: -1, CoordinatorEpoch: -1, OpenAt: -1}
		}
		one := all[id]
		if epoch > one.Epoch {
			one.Epoch, one.LastSequence = epoch, -1
		}
		one.LastTime = max(one.LastTime, time)
		return one
	}
	for b, time := range p.state.producers.Newest {
		of(b.ID, b.Epoch, time).LastSequence = b.Last
	}
	if transactions := p.state.transactions.Snapshot(); transactions != nil {
		for _, t := range transactions.Open {
			of(t.ProducerID, t.Epoch, t.Since).OpenAt = t.First
		}
		for _, t := range transactions.Finished {
			of(t.ProducerID, t.Epoch, t.Time).CoordinatorEpoch = t.CoordinatorEpoch
		}
	}
	list := make([]Producer, 0, len(all))
	for _, id := range slices.Sorted(maps.Keys(all)) {
		list = append(list, *all[id])
	}
	return list, nil
}
