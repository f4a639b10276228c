package partition

import (
	"errors"
	"testing"

	"github.com/raftsman/raftsman/internal/record"
)

func TestSpaceAdmits(t *testing.T) {
	batch := func(values ...[]byte) []byte {
		var b record.Builder
		for _, v := range values {
			b.Add(1, []byte("key"), v)
		}
		return b.Batch()
	}
	value := []byte("value")
	low, majorityLow, exhausted := Space{Low: true}, Space{Low: true, NoMajority: true}, Space{Low: true, NoMajority: true, Exhausted: true}
	for name, c := range map[string]struct {
		space Space
		write Write
		want  error
	}{
		"record, one replica low":   {low, Write{Batch: batch(value)}, nil},
		"record, majority low":      {majorityLow, Write{Batch: batch(value)}, ErrStorage},
		"commit, majority low":      {majorityLow, Write{Batch: batch(value), Term: 1}, nil},
		"commit, exhausted":         {exhausted, Write{Batch: batch(nil, value, nil), Term: 1}, ErrBusy},
		"group deletion, exhausted": {exhausted, Write{Batch: batch(nil, nil), Term: 1}, nil},
		"marker, exhausted":         {exhausted, Write{Marker: &Marker{}}, nil},
	} {
		if err := c.space.admit(&c.write); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}
