package share

import (
	"slices"
	"testing"
)

// finishedOf has the offsets whose bits are set.
func finishedOf(bits uint64) Finished {
	var rs Ranges
	for i := range int64(64) {
		rs = append(rs, Range{First: i, End: i + 1, Deliveries: 1, Status: []Status{Status(i % 3), Done}[bits>>i&1]})
	}
	return new(Group).With(0, rs).Finished()
}

func FuzzFinished(f *testing.F) {
	f.Add(uint64(0b1110_0111), uint64(0b0111_1101), "AQABAQ==")
	f.Add(uint64(0), uint64(0b1010), "?")
	f.Add(uint64(0b1010), uint64(0b0101), string(finishedOf(0b1101)))
	f.Add(uint64(1), uint64(1), string(newFinished(finishedOf(0b101).Ranges(), []uint64{7, 1 << 63}, Dropped{})))
	f.Add(uint64(1), uint64(1), string(newFinished(below(9), nil, Dropped{Jobs: RangesOf([]int64{7}), Mixed: RangesOf([]int64{1, 2})})))
	f.Fuzz(func(t *testing.T, a, b uint64, text string) {
		if got := finishedOf(a).Intersect(finishedOf(b)); got != finishedOf(a&b) {
			t.Errorf("the intersection is %v", got.Ranges())
		}
		for _, set := range []Finished{finishedOf(a), Finished(text)} {
			var s State
			err := resetTo(&s, 1, set)
			if g := s.Group("g"); err != nil || s.Validate() != nil || g.Finished() != set.Intersect(Below(MaxOffset)) || len(g.Archiving()) > 0 {
				t.Errorf("%q becomes %v: %v", set, g, err)
			}
		}
	})
}

func TestFinishedWithin(t *testing.T) {
	set := finishedOf(0b1011)
	room := len(set)
	if first, second := set.Within(&room, 2), set.Within(&room, 2); first != set || second != finishedOf(0b11) {
		t.Errorf("got %v and %v", first.Ranges(), second.Ranges())
	}
}

func resetTo(s *State, term uint64, set Finished) error {
	c := Change{Op: Reset, Group: "g", Epoch: Epoch{Term: term}}
	set.Into(&c)
	c, _, err := DecodeChange(c.Append(nil))
	if err != nil {
		return err
	}
	return s.Apply(c, 0, 0)
}

func TestOnlyACopyReplacesMarks(t *testing.T) {
	var s State
	marks := []uint64{7, 9}
	f := func(term uint64, set Finished, want []uint64) {
		t.Helper()
		if err := resetTo(&s, term, set); err != nil || !slices.Equal(s.Group("g").Redrives.Marks, want) || s.Redrives() == 0 {
			t.Errorf("%+v, %v", s.Group("g").Redrives, err)
		}
	}
	f(1, newFinished(below(3), marks, Dropped{}), marks)
	f(2, "", marks)
	f(3, Below(3), nil)
}
