package partition

import (
	"slices"
	"sort"
)

// slots is a set of slots, as ascending ranges with both ends included.
type slots [][2]uint32

// find returns the index of the first range that does not end below slot.
func (s slots) find(slot uint32) int {
	return sort.Search(len(s), func(i int) bool { return s[i][1] >= slot })
}

func (s slots) has(slot uint32) bool {
	i := s.find(slot)
	return i < len(s) && s[i][0] <= slot
}

// with returns the set with a slot added, which must be new. It may modify s.
func (s slots) with(slot uint32) slots {
	i := s.find(slot)
	below, above := i > 0 && s[i-1][1] == slot-1, i < len(s) && s[i][0] == slot+1
	switch {
	case below && above:
		s[i-1][1] = s[i][1]
		return slices.Delete(s, i, i+1)
	case below:
		s[i-1][1] = slot
	case above:
		s[i][0] = slot
	default:
		return slices.Insert(s, i, [2]uint32{slot, slot})
	}
	return s
}

func (s slots) valid() bool {
	last := uint32(0)
	for _, r := range s {
		if r[0] <= last || r[1] < r[0] {
			return false
		}
		last = r[1]
	}
	return true
}
