package producers

import (
	"errors"
	"maps"
	"math"
	"reflect"
	"testing"
)

func TestSequences(t *testing.T) {
	type batch struct {
		epoch       int16
		first, last int32
		base        int64 // the expected offset of the batch, or of its first copy
		duplicate   bool
		err         error
	}
	for name, batches := range map[string][]batch{
		"in order":                    {{0, 0, 4, 0, false, nil}, {0, 5, 9, 5, false, nil}},
		"a hole":                      {{0, 0, 4, 0, false, nil}, {0, 6, 9, 0, false, ErrOutOfOrder}},
		"the first is not 0":          {{0, 5, 9, 0, false, ErrOutOfOrder}},
		"sent again":                  {{0, 0, 4, 0, false, nil}, {0, 5, 9, 5, false, nil}, {0, 0, 4, 0, true, nil}, {0, 5, 9, 5, true, nil}},
		"sent again, cut differently": {{0, 0, 4, 0, false, nil}, {0, 0, 3, 0, false, ErrOutOfOrder}},
		"a new epoch begins at 0":     {{0, 0, 4, 0, false, nil}, {1, 0, 4, 5, false, nil}, {1, 0, 4, 5, true, nil}},
		"a new epoch in the middle":   {{0, 0, 4, 0, false, nil}, {1, 5, 9, 0, false, ErrOutOfOrder}},
		"an old epoch":                {{1, 0, 4, 0, false, nil}, {0, 5, 9, 0, false, ErrEpoch}},
		"older than what is kept":     {{0, 0, 0, 0, false, nil}, {0, 1, 1, 1, false, nil}, {0, 2, 2, 2, false, nil}, {0, 3, 3, 3, false, nil}, {0, 4, 4, 4, false, nil}, {0, 5, 5, 5, false, nil}, {0, 0, 0, 0, false, ErrOutOfOrder}, {0, 1, 1, 1, true, nil}},
	} {
		s, next := New(), int64(0)
		for i, b := range batches {
			base, duplicate, err := s.Check(Batch{7, b.epoch, b.first, b.last}, AnywhereIfExpired)
			if !errors.Is(err, b.err) || duplicate != b.duplicate || duplicate && base != b.base {
				t.Fatalf("%s: batch %d: got base %d, duplicate %v, %v", name, i, base, duplicate, err)
			}
			if err == nil && !duplicate {
				s.Store(Batch{7, b.epoch, b.first, b.last}, next, int64(i))
				next += int64(b.last-b.first) + 1
			}
			again := Restore(s.Snapshot(), s.expired)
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
	s := New()
	s.Store(Batch{1, 0, max - 4, max}, 0, 0)
	if _, _, err := s.Check(Batch{1, 0, 0, 5}, AnywhereIfExpired); err != nil {
		t.Fatalf("0 follows %d: %v", max, err)
	}
	s.Store(Batch{1, 0, 0, 5}, 5, 0)
	if _, _, err := s.Check(Batch{1, 0, 0, 3}, AnywhereIfExpired); !errors.Is(err, ErrOutOfOrder) {
		t.Fatalf("records that are stored come in another batch: %v", err)
	}
}

func TestExpiredProducerMayGoOn(t *testing.T) {
	s := New()
	s.Store(Batch{3, 0, 0, 9}, 0, 100)
	s.Store(Batch{4, 0, 0, 9}, 10, 100)
	s.Store(Batch{4, 0, 10, 19}, 20, 200)
	s.Expire(150, func(int64) bool { return false })
	if _, _, err := s.Check(Batch{3, 0, 10, 19}, AnywhereIfExpired); err != nil {
		t.Fatalf("an expired producer goes on: %v", err)
	}
	if _, duplicate, err := s.Check(Batch{4, 0, 10, 19}, AnywhereIfExpired); !duplicate || err != nil {
		t.Fatalf("a batch that came lately is sent again: duplicate %t, %v", duplicate, err)
	}
	if _, _, err := s.Check(Batch{5, 0, 10, 19}, AnywhereIfExpired); !errors.Is(err, ErrOutOfOrder) {
		t.Fatalf("a producer that never wrote begins in the middle: got %v", err)
	}
	// Producer 2 never wrote either. Its first batch was refused, and the second came in.
	if _, _, err := s.Check(Batch{2, 0, 10, 19}, AnywhereIfExpired); err != nil {
		t.Fatalf("a producer that may have expired begins in the middle: %v", err)
	}
	s.Store(Batch{2, 0, 10, 19}, 30, 200)
	s = Restore(s.Snapshot(), s.expired)
	for _, first := range []int32{0, 5} {
		if _, duplicate, err := s.Check(Batch{2, 0, first, first + 9}, AnywhereIfExpired); duplicate || !errors.Is(err, ErrOutOfOrder) {
			t.Errorf("records from %d on, which are not stored: duplicate %t, %v", first, duplicate, err)
		}
	}
	if base, duplicate, err := s.Check(Batch{2, 0, 10, 19}, AnywhereIfExpired); base != 30 || !duplicate || err != nil {
		t.Errorf("the batch that is stored is sent again: base %d, duplicate %t, %v", base, duplicate, err)
	}
}

func TestOldestProducersExpire(t *testing.T) {
	s, needed := New(), func(id int64) bool { return id == 0 }
	for id := range int64(20) {
		s.Store(Batch{ID: id}, 0, 100+id)
	}
	if s.Cutoff(20) != 0 || s.Cutoff(17) != 103 || s.Idle(101, needed) || !s.Idle(102, needed) {
		t.Errorf("cutoffs %d and %d, idle %t and %t", s.Cutoff(20), s.Cutoff(17), s.Idle(101, needed), s.Idle(102, needed))
	}
	s.Expire(103, needed)
	if left := maps.Collect(s.Newest); len(left) != 18 || left[Batch{}] != 100 || s.Snapshot()[1].ID != 3 || s.Expired() != 2 {
		t.Errorf("left: %v", left)
	}
	for start, want := range map[Start]error{AtZero: ErrUnknown, Anywhere: nil, AnywhereIfExpired: ErrOutOfOrder} {
		_, _, first := s.Check(Batch{ID: 99}, start)
		if _, _, later := s.Check(Batch{ID: 99, First: 1}, start); first != nil || !errors.Is(later, want) {
			t.Errorf("start %d: a new producer's first batch gets %v, and a later one %v", start, first, later)
		}
	}
}
