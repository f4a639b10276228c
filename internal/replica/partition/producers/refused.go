package producers

import (
	"maps"
	"math"
	"time"

	"github.com/raftsman/raftsman/internal/model/record"
)

// A batch in the middle of the sequence of a producer that the partition does not know
// means one of two things. Its predecessors are stored or given up: the producer expired,
// the topic was created again, or the first batch was too large. Or they are still to
// come, and storing this one would reorder records.
//
// Only the producer can tell. The leader refuses the batch with a retriable error, and
// clients retry from their oldest unacknowledged batch. So a producer resumes at a
// sequence number when it sends that a second time and no lower one was seen.

const (
	// resumeLife is how long a leader waits for the lowest sequence number to come again.
	resumeLife = 30 * time.Second
	maxRefused = 10_000
)

// Refused holds the unknown producers that a leader has refused. It is not replicated, so the next
// leader refuses them once more. The zero value is empty.
type Refused map[int64]refusal

type refusal struct {
	epoch  int16
	lowest int32 // the lowest sequence number seen
	since  time.Time
}

// Add records a batch that was refused with ErrUnknown.
func (s *Refused) Add(b record.Batch, now time.Time) {
	if old, ok := (*s)[b.ProducerID()]; ok && old.epoch == b.ProducerEpoch() && now.Sub(old.since) < resumeLife {
		s.Resumes(b, now)
		return
	}
	if *s == nil {
		*s = make(Refused)
	}
	if len(*s) < maxRefused {
		(*s)[b.ProducerID()] = refusal{epoch: b.ProducerEpoch(), lowest: b.BaseSequence(), since: now}
	}
}

// Resumes records a batch's arrival, and reports whether its producer may begin with it.
func (s Refused) Resumes(b record.Batch, now time.Time) bool {
	old, ok := s[b.ProducerID()]
	if !ok || old.epoch != b.ProducerEpoch() || now.Sub(old.since) >= resumeLife {
		return false
	}
	behind := (old.lowest - b.BaseSequence()) & math.MaxInt32 // sequence numbers wrap
	if behind > 0 && behind < math.MaxInt32/2 {
		s[b.ProducerID()] = refusal{epoch: old.epoch, lowest: b.BaseSequence(), since: now}
	}
	return behind == 0
}

// Expire forgets the producers that have not resumed in time.
func (s Refused) Expire(now time.Time) {
	maps.DeleteFunc(s, func(_ int64, old refusal) bool { return now.Sub(old.since) >= resumeLife })
}
