package txnstate

import (
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/replica/partition/producers"
)

// mark applies a marker as a partition does. Its time is its offset.
func mark(t *testing.T, s *State, m Marker, offset int64) record.Marker {
	t.Helper()
	stored, ok, err := s.Finish(m, offset)
	if !ok || err != nil {
		t.Fatalf("%+v is not stored: %v", m, err)
	}
	stored.Link = s.Link(stored)
	s.Close(stored, offset)
	return stored
}

func TestAdmit(t *testing.T) {
	var s State
	const finished, open, unknown = 1, 2, 3
	mark(t, &s, Marker{Transaction: Transaction{finished, 2, 4}}, 0)
	mark(t, &s, Marker{Transaction: Transaction{finished, 1, 5}}, 1) // the epoch stays at 2
	s.Extend(Transaction{open, 2, 5}, 2, 0)
	for batch, want := range map[Transaction]error{
		{finished, 1, 6}: producers.ErrEpoch,
		{finished, 2, 5}: ErrOver,
		{finished, 2, 6}: nil,
		{finished, 2, 0}: nil,
		{open, 1, 5}:     producers.ErrEpoch,
		{open, 2, 0}:     ErrInTransaction,
		{open, 2, 4}:     ErrOver,
		{open, 2, 5}:     nil,
		{open, 2, 6}:     ErrEarlierOpen,
		{unknown, 0, 1}:  nil,
	} {
		if err := s.Admit(batch); !errors.Is(err, want) {
			t.Errorf("%+v: got %v, want %v", batch, err, want)
		}
	}
}

func TestMarkersRaiseTheLastStableOffset(t *testing.T) {
	var s State
	want := func(stable int64, open int) {
		t.Helper()
		restored := Restore(s.Snapshot())
		for _, state := range []*State{&s, &restored} {
			now, changed := state.ChangedOpen()
			_, again := state.ChangedOpen()
			if got := state.LastStable(15, 100); got != stable || len(now) != open || !changed || again || !reflect.DeepEqual(state.Snapshot(), s.Snapshot()) {
				t.Fatalf("stable below %d, changed %t and then %t, in %+v", got, changed, again, state)
			}
		}
	}
	for id := int64(1); id <= 4; id++ {
		s.Extend(Transaction{id, 0, 1}, 10*id, 0)
		s.Extend(Transaction{id, 0, 1}, 10*id+1, 0)
	}
	want(15, 4)
	if m := mark(t, &s, Marker{Transaction: Transaction{2, 0, 1}, Commit: true}, 50); !m.Commit || m.Link != nil {
		t.Errorf("a commit stores %+v", m)
	}
	want(15, 3)

	// An operator's marker needs the right epoch and an open transaction, and always aborts.
	for wrong, want := range map[Transaction]error{{1, 1, 0}: producers.ErrEpoch, {2, 1, 0}: nil} {
		if _, store, err := s.Finish(Marker{Transaction: wrong}, 0); store || !errors.Is(err, want) {
			t.Errorf("%+v: stored %t, %v", wrong, store, err)
		}
	}
	mark(t, &s, Marker{Transaction: Transaction{ProducerID: 1}, Commit: true}, 51)
	want(30, 2)

	if m := mark(t, &s, Marker{Transaction: Transaction{3, 0, 2}, Commit: true}, 52); m.Commit || *m.Link != (record.AbortLink{First: 30, Previous: 51}) {
		t.Errorf("a later transaction's commit must abort the open one, and stores %+v", m)
	}
	want(40, 1)
	s.ForgetOpen()
	s.Expire(100, 100+FinishedLife.Milliseconds())
	want(100, 0)
	if s.Trim(52); !slices.Equal(s.Snapshot().Aborted.Recent, []record.Aborted{{ProducerID: 3, First: 30, Marker: 52}}) {
		t.Errorf("aborted from offset 52 on: %+v", s.Aborted())
	}
	if s.Trim(53); s.Snapshot() != nil {
		t.Errorf("%+v is left", s.Snapshot())
	}
}

func TestExpirable(t *testing.T) {
	var s State
	mark(t, &s, Marker{Transaction: Transaction{1, 0, 1}}, 10)
	mark(t, &s, Marker{Transaction: Transaction{2, 0, 1}}, 10)
	s.Extend(Transaction{2, 0, 2}, 11, 11)
	life := FinishedLife.Milliseconds()
	for times, want := range map[[2]int64][]int64{{10, 11 + life}: nil, {11, 10 + life}: nil, {11, 11 + life}: {1}} {
		if got := s.Expirable(times[0], times[1]); !slices.Equal(got, want) {
			t.Errorf("%v: got %v, want %v", times, got, want)
		}
	}
}
