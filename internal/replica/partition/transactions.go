package partition

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// Transaction names one transaction of a producer. Its coordinator numbers them in ascending
// order, from 1.
type Transaction struct {
	ProducerID int64 `json:"producer"`
	Epoch      int16 `json:"epoch"`
	Number     int64 `json:"number"`
}

// OpenTransaction has batches in the partition, and no marker yet.
type OpenTransaction struct {
	Transaction
	First int64 `json:"first"` // offset
	Since int64 `json:"since"` // ms, by the leader's clock
}

// finished is the last transaction of a producer that has a marker in the partition.
type finished struct {
	Transaction
	CoordinatorEpoch int32 `json:"coordinator_epoch"`
	Time             int64 `json:"time"` // ms
}

// finishedLife is how long a finished transaction is remembered at least: longer than a batch
// can take from its coordinator's approval to the log.
const finishedLife = 10 * time.Minute

// transactions is the replicated state of a partition's transactions, by producer id.
type transactions struct {
	open     map[int64]OpenTransaction
	finished map[int64]finished
	earliest int64 // first offset of the open ones, if there are any
	changed  bool  // open, since it was last published
	aborted  abortIndex
}

// admit decides whether a batch of a transaction may be stored. Number 0 is a batch outside of any.
func (s *transactions) admit(t Transaction) error {
	last, open := s.finished[t.ProducerID], s.open[t.ProducerID]
	switch {
	case t.Epoch < last.Epoch || t.Epoch < open.Epoch:
		return ErrProducerEpoch
	case t.Number == 0 && open.Number != 0:
		return ErrInTransaction
	case t.Number == 0:
		return nil
	case t.Number <= last.Number || t.Number < open.Number:
		return ErrTransactionOver
	case open.Number != 0 && open.Number != t.Number:
		return ErrEarlierTransaction
	}
	return nil
}

// extend notes a stored batch, which opens its transaction if it is the first.
func (s *transactions) extend(t Transaction, offset, now int64) {
	if _, ok := s.open[t.ProducerID]; ok {
		return
	}
	if len(s.open) == 0 {
		s.open, s.earliest = make(map[int64]OpenTransaction), math.MaxInt64
	}
	s.open[t.ProducerID], s.earliest = OpenTransaction{t, offset, now}, min(s.earliest, offset)
	s.changed = true
}

// close forgets a producer's open transaction.
func (s *transactions) close(producer int64) {
	open, ok := s.open[producer]
	s.changed = s.changed || ok
	if delete(s.open, producer); !ok || open.First != s.earliest {
		return
	}
	s.earliest = math.MaxInt64
	for _, other := range s.open {
		s.earliest = min(s.earliest, other.First)
	}
}

func (s *transactions) finish(f finished) {
	if s.finished == nil {
		s.finished = make(map[int64]finished)
	}
	f.Epoch = max(f.Epoch, s.finished[f.ProducerID].Epoch)
	s.finished[f.ProducerID] = f
}

func (s *transactions) isOpen(producer int64) bool {
	_, ok := s.open[producer]
	return ok
}

// lastStable returns the offset below which every transaction is decided.
func (s *transactions) lastStable(start, next int64) int64 {
	if len(s.open) == 0 {
		return next
	}
	return max(start, s.earliest)
}

// expirable lists the producers whose last transaction finished before a time, and long enough
// before now. Both are in ms.
func (s *transactions) expirable(before, now int64) (producers []int64) {
	before = min(before, now-finishedLife.Milliseconds())
	for id, f := range s.finished {
		if f.Time < before && !s.isOpen(id) {
			producers = append(producers, id)
		}
	}
	return producers
}

func (s *transactions) expire(before, now int64) {
	for _, id := range s.expirable(before, now) {
		delete(s.finished, id)
	}
}

// listOpen is ordered by first offset.
func (s *transactions) listOpen() []OpenTransaction {
	var all []OpenTransaction
	for _, t := range s.open {
		all = append(all, t)
	}
	slices.SortFunc(all, func(a, b OpenTransaction) int { return cmp.Compare(a.First, b.First) })
	return all
}

// transactionState is transactions in a manifest.
type transactionState struct {
	Open     []OpenTransaction `json:"open,omitempty"`
	Finished []finished        `json:"finished,omitempty"`
	Aborted  abortIndex        `json:"aborted,omitzero"`
}

// state is nil for a partition without transactions.
func (s *transactions) state() *transactionState {
	if len(s.open)+len(s.finished) == 0 && s.aborted.last() < 0 {
		return nil
	}
	st := &transactionState{Open: s.listOpen(), Aborted: s.aborted}
	for _, f := range s.finished {
		st.Finished = append(st.Finished, f)
	}
	slices.SortFunc(st.Finished, func(a, b finished) int { return cmp.Compare(a.ProducerID, b.ProducerID) })
	return st
}

func restoreTransactions(st *transactionState) (s transactions) {
	s.changed = true
	if st == nil {
		return s
	}
	for _, t := range st.Open {
		s.extend(t.Transaction, t.First, t.Since)
	}
	for _, f := range st.Finished {
		s.finish(f)
	}
	s.aborted = st.Aborted
	return s
}
