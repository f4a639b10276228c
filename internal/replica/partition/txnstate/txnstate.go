// Package txnstate holds a partition's open, finished and aborted transactions. It takes no locks,
// does no I/O and reads no clock. Times are Unix milliseconds.
//
// A transactional batch carries its transaction's number, which the coordinator gives out only
// after it has durably added the partition. The first batch opens the transaction. The marker
// records the number as finished, even if no batch came, and later batches of that number are
// refused. So the order of the log settles every race, and no transaction stays open.
package txnstate

import (
	"cmp"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition/producers"
)

// Errors of State.Admit, besides producers.ErrEpoch.
var (
	ErrOver          = errors.New("the transaction has ended")
	ErrEarlierOpen   = errors.New("an earlier transaction of the producer is still open in the partition")
	ErrInTransaction = errors.New("the producer has an open transaction, and the batch is not transactional")
)

// Transaction names one transaction of a producer. Its coordinator numbers them in ascending
// order, from 1.
type Transaction struct {
	ProducerID int64 `json:"producer"`
	Epoch      int16 `json:"epoch"`
	Number     int64 `json:"number"`
}

// Marker is the decision about a transaction. With Number 0 it aborts whichever transaction of
// the producer is open.
type Marker struct {
	Transaction
	Commit           bool  `json:"commit,omitempty"`
	CoordinatorEpoch int32 `json:"coordinator_epoch"`
}

// Open is a transaction that has batches in the partition, and no marker yet.
type Open struct {
	Transaction
	First int64 `json:"first"` // offset of the transaction's first batch
	Since int64 `json:"since"` // time of that batch, by the leader's clock
}

// Finished is a producer's last transaction that has a marker in the partition.
type Finished struct {
	Transaction
	CoordinatorEpoch int32 `json:"coordinator_epoch"`
	Time             int64 `json:"time"` // time of the marker
}

// FinishedLife is how long a finished transaction is remembered at least: longer than a batch can take
// from its coordinator's approval to the log.
const FinishedLife = 10 * time.Minute

// State is the replicated state of a partition's transactions, by producer id. The zero value is
// empty.
type State struct {
	open     map[int64]Open
	finished map[int64]Finished
	earliest int64 // lowest first offset of the open transactions, if there are any
	changed  bool  // open has changed since the last call of ChangedOpen
	aborted  AbortIndex
}

// Len returns the number of open and finished transactions that are remembered.
func (s *State) Len() int { return len(s.open) + len(s.finished) }

// Admit returns an error if a batch of the transaction must be refused. Number 0 stands for a batch
// outside any transaction.
func (s *State) Admit(t Transaction) error {
	last, open := s.finished[t.ProducerID], s.open[t.ProducerID]
	switch {
	case t.Epoch < last.Epoch || t.Epoch < open.Epoch:
		return producers.ErrEpoch
	case t.Number == 0 && open.Number != 0:
		return ErrInTransaction
	case t.Number == 0:
		return nil
	case t.Number <= last.Number || t.Number < open.Number:
		return ErrOver
	case open.Number != 0 && open.Number != t.Number:
		return ErrEarlierOpen
	}
	return nil
}

// Extend records a stored batch, which opens its transaction if it is the first.
func (s *State) Extend(t Transaction, offset, now int64) {
	if _, ok := s.open[t.ProducerID]; ok {
		return
	}
	if len(s.open) == 0 {
		s.open, s.earliest = make(map[int64]Open), math.MaxInt64
	}
	s.open[t.ProducerID], s.earliest = Open{t, offset, now}, min(s.earliest, offset)
	s.changed = true
}

// Finish records a transaction as finished. If store is true, the caller appends the returned
// marker to the log and calls Close. Repeating a Marker changes nothing, so a delayed one cannot
// end the producer's next transaction.
func (s *State) Finish(m Marker, now int64) (marker record.Marker, store bool, err error) {
	open, isOpen := s.open[m.ProducerID]
	if m.Number == 0 { // an operator aborts the open transaction
		switch {
		case !isOpen:
			return marker, false, nil
		case m.Epoch != open.Epoch:
			return marker, false, producers.ErrEpoch
		}
		m.Number, m.Commit = open.Number, false
	}
	if m.Number <= s.finished[m.ProducerID].Number {
		return marker, false, nil
	}
	s.remember(Finished{m.Transaction, m.CoordinatorEpoch, now})
	// An earlier transaction is open only if its marker was lost with a majority of the replicas.
	commit := m.Commit && (!isOpen || open.Number == m.Number)
	marker = record.Marker{ProducerID: m.ProducerID, Epoch: m.Epoch, Commit: commit, CoordinatorEpoch: m.CoordinatorEpoch}
	return marker, open.Number <= m.Number, nil
}

func (s *State) remember(f Finished) {
	if s.finished == nil {
		s.finished = make(map[int64]Finished)
	}
	f.Epoch = max(f.Epoch, s.finished[f.ProducerID].Epoch)
	s.finished[f.ProducerID] = f
}

// Link returns the link to store in a marker, or nil unless it aborts an open transaction.
func (s *State) Link(m record.Marker) *record.AbortLink {
	if open, ok := s.open[m.ProducerID]; ok && !m.Commit {
		return &record.AbortLink{First: open.First, Previous: s.aborted.Last()}
	}
	return nil
}

// Close records a stored marker, which ends its producer's open transaction.
func (s *State) Close(m record.Marker, offset int64) {
	if m.Link != nil {
		s.aborted = s.aborted.with(record.Aborted{ProducerID: m.ProducerID, First: m.Link.First, Marker: offset})
	}
	open, ok := s.open[m.ProducerID]
	s.changed = s.changed || ok
	if delete(s.open, m.ProducerID); !ok || open.First != s.earliest {
		return
	}
	s.earliest = math.MaxInt64
	for _, other := range s.open {
		s.earliest = min(s.earliest, other.First)
	}
}

// ForgetOpen drops the open transactions, whose batches are all below the log start.
func (s *State) ForgetOpen() { s.open, s.changed = nil, true }

// IsOpen reports whether a producer has an open transaction.
func (s *State) IsOpen(producer int64) bool {
	_, ok := s.open[producer]
	return ok
}

// LastStable returns the offset below which every transaction is decided, in a log from start to next.
func (s *State) LastStable(start, next int64) int64 {
	if len(s.open) == 0 {
		return next
	}
	return max(start, s.earliest)
}

// Expirable lists the producers whose last transaction finished before the given time, and more than
// FinishedLife ago.
func (s *State) Expirable(before, now int64) (ids []int64) {
	before = min(before, now-FinishedLife.Milliseconds())
	for id, f := range s.finished {
		if f.Time < before && !s.IsOpen(id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// Expire forgets the producers that Expirable lists.
func (s *State) Expire(before, now int64) {
	for _, id := range s.Expirable(before, now) {
		delete(s.finished, id)
	}
}

// NewestStamp returns the latest time of a finished transaction, or 0.
func (s *State) NewestStamp() (newest int64) {
	for _, f := range s.finished {
		newest = max(newest, f.Time)
	}
	return newest
}

// Restamp replaces the times of the transactions that finished after to.
func (s *State) Restamp(to int64) {
	for id, f := range s.finished {
		f.Time = min(f.Time, to)
		s.finished[id] = f
	}
}

// ListOpen returns the open transactions, ordered by first offset.
func (s *State) ListOpen() []Open {
	return slices.SortedFunc(maps.Values(s.open), func(a, b Open) int { return cmp.Compare(a.First, b.First) })
}

// ChangedOpen returns a copy of the open transactions by producer, if they have changed since
// the last call.
func (s *State) ChangedOpen() (open map[int64]Open, changed bool) {
	if changed, s.changed = s.changed, false; changed {
		open = maps.Clone(s.open)
	}
	return open, changed
}

// Aborted returns the index of the aborted transactions.
func (s *State) Aborted() AbortIndex { return s.aborted }

// Trim forgets the aborted transactions that lie wholly below the log start.
func (s *State) Trim(start int64) { s.aborted = s.aborted.From(start) }

// Snapshot is a State in a manifest.
type Snapshot struct {
	Open     []Open     `json:"open,omitempty"`
	Finished []Finished `json:"finished,omitempty"`
	Aborted  AbortIndex `json:"aborted,omitzero"`
}

// Snapshot returns a copy of the state, or nil if it is empty.
func (s *State) Snapshot() *Snapshot {
	if len(s.open)+len(s.finished) == 0 && s.aborted.Last() < 0 {
		return nil
	}
	st := &Snapshot{Open: s.ListOpen(), Aborted: s.aborted}
	st.Finished = slices.SortedFunc(maps.Values(s.finished), func(a, b Finished) int { return cmp.Compare(a.ProducerID, b.ProducerID) })
	return st
}

// Restore rebuilds a State from a Snapshot, which may be nil.
func Restore(st *Snapshot) (s State) {
	s.changed = true
	if st == nil {
		return s
	}
	for _, t := range st.Open {
		s.Extend(t.Transaction, t.First, t.Since)
	}
	for _, f := range st.Finished {
		s.remember(f)
	}
	s.aborted = st.Aborted
	return s
}
