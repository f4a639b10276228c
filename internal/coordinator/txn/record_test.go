package txn

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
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

func TestForeignRecordsAreRefused(t *testing.T) {
	with := func(number uint32, field []byte) []byte {
		var v kmsg.TxnMetadataValue
		if err := v.ReadFrom(State{}.Value()); err != nil {
			t.Fatal(err)
		}
		v.UnknownTags.Set(number, field)
		return v.AppendTo(nil)
	}
	f := func(key, value []byte, valid bool) {
		t.Helper()
		if _, s, err := Decode(key, value); (err == nil) != valid || valid && s.Known() != (value != nil) {
			t.Errorf("got %+v, %v", s, err)
		}
	}
	f(Key("id"), nil, true)
	f(Key("id"), with(tagInitTerm, nil), true)
	f(Key("id"), with(tagNumber, nil), false)
	f(Key("id"), with(tagLast, nil), false)
	f(Key("id"), append([]byte{0, 2}, State{}.Value()[2:]...), false)
	f(Key("id")[:3], nil, false)
	f(append([]byte{0, 1}, Key("id")[2:]...), nil, false)
}
