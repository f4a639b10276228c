package txn

import (
	"reflect"
	"testing"
)

func TestOnlyPossibleStatesDecode(t *testing.T) {
	f := func(p Producer, phase Phase, possible bool) {
		t.Helper()
		s := State{Producer: p, Phase: phase, InitTerm: 3, Partitions: []Partition{{"a", "1", 0}, {"a", "1", 1}, {"a", "2", 0}, {"b", "2", 0}}}
		if _, got, err := Decode(Key("id"), s.Value()); (err == nil) != possible || possible && !reflect.DeepEqual(got, s) {
			t.Errorf("%+v became %+v: %v", s, got, err)
		}
	}
	f(Producer{0, 0}, Empty, true)
	f(Producer{0, maxEpoch}, Ongoing, true)
	f(Producer{0, maxEpoch + 1}, CompleteAbort, true)
	f(Producer{0, maxEpoch + 1}, Ongoing, false)
	f(Producer{-1, 0}, Empty, false)
	f(Producer{0, -1}, Empty, false)
	f(Producer{0, 0}, Empty-1, false)
	f(Producer{0, 0}, CompleteAbort+1, false)
}
