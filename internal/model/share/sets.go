package share

import (
	"slices"
	"sort"
)

// These methods treat Ranges as sets of offsets. They ignore statuses and delivery counts, and change no operand.

// Count returns the number of offsets.
func (rs Ranges) Count() (n int64) {
	for _, r := range rs {
		n += r.End - r.First
	}
	return n
}

// And returns the offsets that are in both sets.
func (rs Ranges) And(other Ranges) Ranges {
	return rs.combine(other, func(here, there bool) bool { return here && there })
}

// Without returns the offsets that are not in the other set.
func (rs Ranges) Without(other Ranges) Ranges {
	return rs.combine(other, func(here, there bool) bool { return here && !there })
}

// or returns the offsets that are in either set. It is quick if the other set lies near the end.
func (rs Ranges) or(other Ranges) Ranges {
	if len(other) == 0 {
		return rs
	}
	before := sort.Search(len(rs), func(i int) bool { return rs[i].End >= other[0].First })
	rest := rs[before:].combine(other, func(here, there bool) bool { return here || there })
	return slices.Concat(rs[:before], rest)
}

func (rs Ranges) combine(other Ranges, keep func(here, there bool) bool) (result Ranges) {
	for at := int64(0); ; {
		rs = rs.skip(at)
		other = other.skip(at)
		if len(rs)+len(other) == 0 {
			return slices.Clone(result) // without spare capacity
		}
		end := min(rs.head(at).End, other.head(at).End)
		if keep(rs.beginsWith(at), other.beginsWith(at)) {
			result = result.add(Range{First: at, End: end})
		}
		at = end
	}
}

// skip is after for a caller that visits every range.
func (rs Ranges) skip(offset int64) Ranges {
	for len(rs) > 0 && rs[0].End <= offset {
		rs = rs[1:]
	}
	return rs
}

// beginsWith reports whether the first range has an offset. rs must be a result of skip.
func (rs Ranges) beginsWith(offset int64) bool { return len(rs) > 0 && rs[0].First <= offset }
