package partition

import (
	"encoding/json"
	"errors"
	"math"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/storage/seglog"
)

func TestSequences(t *testing.T) {
	type batch struct {
		epoch       int16
		first, last int32
		base        int64 // wanted: of a duplicate, or where it is stored
		duplicate   bool
		err         error
	}
	for name, batches := range map[string][]batch{
		"in order":                    {{0, 0, 4, 0, false, nil}, {0, 5, 9, 5, false, nil}},
		"a hole":                      {{0, 0, 4, 0, false, nil}, {0, 6, 9, 0, false, ErrOutOfOrderSequence}},
		"the first is not 0":          {{0, 5, 9, 0, false, ErrOutOfOrderSequence}},
		"sent again":                  {{0, 0, 4, 0, false, nil}, {0, 5, 9, 5, false, nil}, {0, 0, 4, 0, true, nil}, {0, 5, 9, 5, true, nil}},
		"sent again, cut differently": {{0, 0, 4, 0, false, nil}, {0, 0, 3, 0, false, ErrOutOfOrderSequence}},
		"a new epoch begins at 0":     {{0, 0, 4, 0, false, nil}, {1, 0, 4, 5, false, nil}, {1, 0, 4, 5, true, nil}},
		"a new epoch in the middle":   {{0, 0, 4, 0, false, nil}, {1, 5, 9, 0, false, ErrOutOfOrderSequence}},
		"an old epoch":                {{1, 0, 4, 0, false, nil}, {0, 5, 9, 0, false, ErrProducerEpoch}},
		"older than what is kept":     {{0, 0, 0, 0, false, nil}, {0, 1, 1, 1, false, nil}, {0, 2, 2, 2, false, nil}, {0, 3, 3, 3, false, nil}, {0, 4, 4, 4, false, nil}, {0, 5, 5, 5, false, nil}, {0, 0, 0, 0, false, ErrOutOfOrderSequence}, {0, 1, 1, 1, true, nil}},
	} {
		s, next := newProducers(), int64(0)
		for i, b := range batches {
			base, duplicate, err := s.check(7, b.epoch, b.first, b.last, anywhereIfExpired)
			if !errors.Is(err, b.err) || duplicate != b.duplicate || duplicate && base != b.base {
				t.Fatalf("%s: batch %d: got base %d, duplicate %v, %v", name, i, base, duplicate, err)
			}
			if err == nil && !duplicate {
				s.store(7, b.epoch, sequenced{b.first, b.last, next}, int64(i))
				next += int64(b.last-b.first) + 1
			}
			again := restoreProducers(s.state(), s.expired)
			if !reflect.DeepEqual(again, s) {
				t.Fatalf("%s: a manifest changes the state after batch %d", name, i)
			}
		}
	}
}

func TestSequencesWrap(t *testing.T) {
	const max = math.MaxInt32
	if got := lastSequence(max-1, 3); got != 1 {
		t.Fatalf("four records from %d end at %d, want 1", max-1, got)
	}
	s := newProducers()
	s.store(1, 0, sequenced{max - 4, max, 0}, 0)
	if _, _, err := s.check(1, 0, 0, 5, anywhereIfExpired); err != nil {
		t.Fatalf("0 follows %d: %v", max, err)
	}
	s.store(1, 0, sequenced{0, 5, 5}, 0)
	if _, _, err := s.check(1, 0, 0, 3, anywhereIfExpired); !errors.Is(err, ErrOutOfOrderSequence) {
		t.Fatalf("records that are stored come in another batch: %v", err)
	}
}

// TestManyProducers: however many producers write, a manifest can hold those that are
// remembered, and they are the last that wrote. Those may send again the next morning what
// they sent last, and are forgotten some day.
func TestManyProducers(t *testing.T) {
	w := seglog.NewWriter(seglog.WriterOptions{})
	defer w.Close()
	p := openMachine(t, w)
	for id := range int64(maxProducers + 10) {
		p.state.producers.store(id, 0, sequenced{}, id)
	}
	for _, c := range []struct {
		after time.Duration
		left  int
	}{{5 * time.Minute, maxProducers}, {12 * time.Hour, maxProducers}, {30 * 24 * time.Hour, 0}} {
		p.cfg.Now = func() time.Time { return time.UnixMilli(0).Add(c.after) }
		for _, entry := range p.upkeep() {
			solo(p).ApplyBatch([]*raft.Log{{Type: raft.LogCommand, Term: 1, Extensions: entry}})
		}
		have := p.state.producers
		if _, known := have.byID[10]; known != (c.left > 0) || len(have.byID) != c.left || have.expired != int64(maxProducers+9-c.left) {
			t.Errorf("after %v %d producers are left, up to %d were forgotten", c.after, len(have.byID), have.expired)
		}
	}
	const most = math.MaxInt64
	large := producerState{most, math.MaxInt16, most, slices.Repeat([][3]int64{{math.MaxInt32, math.MaxInt32, most}}, keptBatches)}
	if b, err := json.Marshal(large); err != nil || len(b)*maxProducers > maxManifest/2 {
		t.Errorf("a producer may have %d bytes, %v", len(b), err)
	}
}

func TestExpiredProducerMayGoOn(t *testing.T) {
	s := newProducers()
	s.store(3, 0, sequenced{0, 9, 0}, 100)
	s.store(4, 0, sequenced{0, 9, 10}, 100)
	s.store(4, 0, sequenced{10, 19, 20}, 200)
	s.expire(150, func(int64) bool { return false })
	if _, _, err := s.check(3, 0, 10, 19, anywhereIfExpired); err != nil {
		t.Fatalf("an expired producer goes on: %v", err)
	}
	if _, duplicate, err := s.check(4, 0, 10, 19, anywhereIfExpired); !duplicate || err != nil {
		t.Fatalf("a batch that came lately is sent again: duplicate %t, %v", duplicate, err)
	}
	if _, _, err := s.check(5, 0, 10, 19, anywhereIfExpired); !errors.Is(err, ErrOutOfOrderSequence) {
		t.Fatalf("a producer that never wrote begins in the middle: got %v", err)
	}
	// Producer 2 never wrote either. Its first batch was refused, and the second came in.
	if _, _, err := s.check(2, 0, 10, 19, anywhereIfExpired); err != nil {
		t.Fatalf("a producer that may have expired begins in the middle: %v", err)
	}
	s.store(2, 0, sequenced{10, 19, 30}, 200)
	s = restoreProducers(s.state(), s.expired)
	for _, first := range []int32{0, 5} {
		if _, duplicate, err := s.check(2, 0, first, first+9, anywhereIfExpired); duplicate || !errors.Is(err, ErrOutOfOrderSequence) {
			t.Errorf("records from %d on, which are not stored: duplicate %t, %v", first, duplicate, err)
		}
	}
	if base, duplicate, err := s.check(2, 0, 10, 19, anywhereIfExpired); base != 30 || !duplicate || err != nil {
		t.Errorf("the batch that is stored is sent again: base %d, duplicate %t, %v", base, duplicate, err)
	}
}
