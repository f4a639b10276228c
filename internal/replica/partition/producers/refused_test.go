package producers

import (
	"math"
	"testing"
	"time"

	"github.com/raftsman/raftsman/internal/model/record"
)

func TestProducerResumesAtItsLowestRefusedBatch(t *testing.T) {
	var s Refused
	now := time.Unix(0, 0)
	send := func(epoch int16, sequence int32, want bool) {
		t.Helper()
		b := record.Builder{Producer: &record.Sequence{ID: 1, Epoch: epoch, First: sequence}}
		if got := s.Resumes(b.Batch(), now); got != want {
			t.Fatalf("resumes: %t, with %+v", got, s)
		} else if !got {
			s.Add(b.Batch(), now)
		}
	}
	send(0, 5, false)
	send(0, 6, false)
	send(0, 6, false)
	send(0, 5, true)
	send(0, math.MaxInt32, false) // it precedes 5, because sequence numbers wrap
	send(0, 5, false)
	send(0, math.MaxInt32, true)
	send(1, math.MaxInt32, false)
	now = now.Add(resumeLife - 1)
	s.Expire(now)
	send(1, math.MaxInt32, true)
	now = now.Add(1)
	send(1, math.MaxInt32, false)
	send(1, math.MaxInt32, true)
	if s.Expire(now.Add(resumeLife)); len(s) > 0 {
		t.Errorf("%+v has not expired", s)
	}
	for id := range int64(maxRefused + 1) {
		s.Add((&record.Builder{Producer: &record.Sequence{ID: id}}).Batch(), now)
	}
	if len(s) != maxRefused {
		t.Errorf("%d producers are remembered, want %d", len(s), maxRefused)
	}
}
