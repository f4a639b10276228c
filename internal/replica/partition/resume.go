package partition

import (
	"maps"
	"math"
	"time"

	"github.com/raftsman/raftsman/internal/record"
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
	resumeLife   = 30 * time.Second
	maxStrangers = 10_000
)

// strangers are the unknown producers that the leader has refused. They are not replicated:
// another leader asks again.
type strangers map[int64]stranger

type stranger struct {
	epoch  int16
	lowest int32 // sequence number
	since  time.Time
}

// refused notes a batch that was refused with ErrUnknownProducer.
func (s *strangers) refused(b record.Batch, now time.Time) {
	if old, ok := (*s)[b.ProducerID()]; ok && old.epoch == b.ProducerEpoch() && now.Sub(old.since) < resumeLife {
		s.resumes(b, now)
		return
	}
	if *s == nil {
		*s = make(strangers)
	}
	if len(*s) < maxStrangers {
		(*s)[b.ProducerID()] = stranger{epoch: b.ProducerEpoch(), lowest: b.BaseSequence(), since: now}
	}
}

// resumes notes a batch that has arrived, and reports whether its producer may begin with it.
func (s strangers) resumes(b record.Batch, now time.Time) bool {
	old, ok := s[b.ProducerID()]
	if !ok || old.epoch != b.ProducerEpoch() || now.Sub(old.since) >= resumeLife {
		return false
	}
	behind := (old.lowest - b.BaseSequence()) & math.MaxInt32 // sequence numbers wrap
	if behind > 0 && behind < math.MaxInt32/2 {
		s[b.ProducerID()] = stranger{epoch: old.epoch, lowest: b.BaseSequence(), since: now}
	}
	return behind == 0
}

func (s strangers) expire(now time.Time) {
	maps.DeleteFunc(s, func(_ int64, old stranger) bool { return now.Sub(old.since) >= resumeLife })
}
