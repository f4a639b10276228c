// Package producers holds a partition's state of idempotent producers (KIP-98), which detects
// duplicate and out-of-order batches. It takes no locks, does no I/O and reads no clock. Times
// of type int64 are Unix milliseconds.
package producers

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/raftsman/raftsman/internal/model/record"
)

// Errors of State.Check.
var (
	// ErrOutOfOrder refuses a batch that leaves a gap, or is older than the remembered ones.
	ErrOutOfOrder = errors.New("sequence number is out of order")
	// ErrUnknown refuses an unknown producer's batch that does not begin at 0. See Refused.
	ErrUnknown = errors.New("the partition does not know this producer")
	// ErrEpoch refuses a batch whose producer has already written with a later epoch.
	ErrEpoch = errors.New("producer epoch is stale")
)

// KeptBatches is how many batches of a producer are remembered: as many as a client may have in
// flight (max.in.flight.requests.per.connection).
const KeptBatches = 5

// Batch identifies a record batch by its producer and its first and last sequence number.
type Batch struct {
	ID          int64
	Epoch       int16
	First, Last int32
}

// BatchOf reads a Batch from a record batch's header.
func BatchOf(b record.Batch) Batch {
	first := b.BaseSequence()
	return Batch{b.ProducerID(), b.ProducerEpoch(), first, lastSequence(first, b.LastOffsetDelta())}
}

// Start says at which sequence number an unknown producer may begin. Raft entries store it.
type Start uint8

// The values of Start.
const (
	AnywhereIfExpired Start = iota // at 0, or anywhere if its id may have expired; below feature level 2
	AtZero
	Anywhere
)

// State is the replicated state of a partition's producers.
type State struct {
	byID    map[int64]*producer
	expired int64
}

type producer struct {
	epoch int16
	time  int64 // time of the entry with the producer's last batch
	n     int
	last  [KeptBatches]stored // the newest n batches, oldest first
}

type stored struct {
	first, last int32 // sequence numbers
	base        int64 // offset of the first record
}

// New returns a State without producers.
func New() *State { return Restore(nil, -1) }

// Check returns an error if a batch must be refused. A duplicate is already stored, at base.
func (s *State) Check(b Batch, start Start) (base int64, duplicate bool, err error) {
	p, known := s.byID[b.ID]
	switch {
	case !known && b.First != 0 && start == AtZero:
		return 0, false, ErrUnknown
	case !known && b.First != 0 && start == AnywhereIfExpired && b.ID > s.expired:
		return 0, false, ErrOutOfOrder
	case !known:
		return 0, false, nil
	case b.Epoch < p.epoch:
		return 0, false, ErrEpoch
	case b.Epoch > p.epoch && b.First != 0:
		return 0, false, ErrOutOfOrder
	case b.Epoch > p.epoch:
		return 0, false, nil
	}
	for _, old := range p.last[:p.n] {
		if old.first == b.First && old.last == b.Last {
			return old.base, true, nil
		}
	}
	if b.First == nextSequence(p.last[p.n-1].last) {
		return 0, false, nil
	}
	// An older batch is not known to be a duplicate: it may have other records, or never have been stored.
	return 0, false, ErrOutOfOrder
}

// Store remembers that a batch which has passed Check was appended at the offset base.
func (s *State) Store(b Batch, base, time int64) {
	p := s.byID[b.ID]
	if p == nil {
		p = &producer{epoch: b.Epoch}
		s.byID[b.ID] = p
	}
	if b.Epoch != p.epoch {
		p.epoch, p.n = b.Epoch, 0
	}
	if p.n == KeptBatches {
		copy(p.last[:], p.last[1:])
		p.n--
	}
	p.last[p.n] = stored{b.First, b.Last, base}
	p.n++
	p.time = time
}

// Len returns the number of producers.
func (s *State) Len() int { return len(s.byID) }

// Knows reports whether a producer is remembered.
func (s *State) Knows(id int64) bool { return s.byID[id] != nil }

// Newest yields each producer's last batch with its time, in no order.
func (s *State) Newest(yield func(b Batch, time int64) bool) {
	for id, p := range s.byID {
		if b := p.last[p.n-1]; !yield(Batch{id, p.epoch, b.first, b.last}, p.time) {
			return
		}
	}
}

// nextSequence returns the sequence number after n, which wraps to 0.
func nextSequence(n int32) int32 {
	if n == math.MaxInt32 {
		return 0
	}
	return n + 1
}

// lastSequence returns the sequence number that comes delta records after first.
func lastSequence(first, delta int32) int32 {
	if first > math.MaxInt32-delta {
		return delta - (math.MaxInt32 - first) - 1
	}
	return first + delta
}

// Expire forgets the producers whose last batch is older than before, unless they are needed.
func (s *State) Expire(before int64, needed func(id int64) bool) {
	for id, p := range s.byID {
		if p.time < before && !needed(id) {
			delete(s.byID, id)
			s.expired = max(s.expired, id)
		}
	}
}

// Idle reports whether Expire would forget a producer.
func (s *State) Idle(before int64, needed func(id int64) bool) bool {
	for id, p := range s.byID {
		if p.time < before && !needed(id) {
			return true
		}
	}
	return false
}

// Restamp replaces the times after to.
func (s *State) Restamp(to int64) {
	for _, p := range s.byID {
		p.time = min(p.time, to)
	}
}

// Cutoff returns the time with which Expire leaves at most n producers, or 0 if there are no more than
// n.
func (s *State) Cutoff(n int) int64 {
	if len(s.byID) <= n {
		return 0
	}
	times := make([]int64, 0, len(s.byID))
	for _, p := range s.byID {
		times = append(times, p.time)
	}
	slices.Sort(times)
	return times[len(times)-n-1] + 1
}

// Expired returns the highest id that was ever expired, or -1. A producer up to that id may be
// unknown although it has written before.
func (s *State) Expired() int64 { return s.expired }

// Producer is one producer in a manifest.
type Producer struct {
	ID      int64      `json:"id"`
	Epoch   int16      `json:"epoch"`
	Time    int64      `json:"time"`
	Batches [][3]int64 `json:"batches"` // first and last sequence number, base offset
}

// Snapshot returns a copy of the producers, ordered by id.
func (s *State) Snapshot() []Producer {
	all := make([]Producer, 0, len(s.byID))
	for id, p := range s.byID {
		one := Producer{ID: id, Epoch: p.epoch, Time: p.time}
		for _, b := range p.last[:p.n] {
			one.Batches = append(one.Batches, [3]int64{int64(b.first), int64(b.last), b.base})
		}
		all = append(all, one)
	}
	slices.SortFunc(all, func(a, b Producer) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

// Continue returns a snapshot with the batches of a later one that begin at or after an offset.
func Continue(earlier, later []Producer, from int64) []Producer {
	all := slices.Clone(earlier)
	for _, p := range later {
		p.Batches = slices.DeleteFunc(slices.Clone(p.Batches), func(b [3]int64) bool { return b[2] < from })
		all = append(all, p)
	}
	return Restore(all, -1).Snapshot()
}

// Restore rebuilds a State from the results of Snapshot and Expired.
func Restore(all []Producer, expired int64) *State {
	s := &State{byID: make(map[int64]*producer), expired: expired}
	for _, p := range all {
		for _, b := range p.Batches {
			s.Store(Batch{p.ID, p.Epoch, int32(b[0]), int32(b[1])}, b[2], p.Time)
		}
	}
	return s
}
