package compat

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// LostFields describes each released document that has no counterpart in current.
//
// A counterpart has all fields of the released document, and serves only one of them.
// Otherwise a larger struct that happens to use the same names would hide a removal. The
// exception is a document that was merged into another one: it may share a counterpart
// if no unmatched current document looks like what remains of it.
func LostFields(released, current []Document) []string {
	owner := matchDocuments(released, current)
	var lost []string
	for r, d := range released {
		if slices.Contains(owner, r) {
			continue
		}
		var remnants []Document
		for c, other := range current {
			if owner[c] < 0 && resembles(d, other) {
				remnants = append(remnants, other)
			}
		}
		if len(remnants) > 0 {
			nearest := slices.MinFunc(remnants, func(a, b Document) int { return cmp.Compare(distance(d, a), distance(d, b)) })
			lost = append(lost, fmt.Sprintf("JSON object declared at %s, now probably at %s: %s",
				d.Where, nearest.Where, strings.Join(Lost(d.Facts, nearest.Facts), "; ")))
		} else if !slices.ContainsFunc(current, func(other Document) bool { return absorbs(other, d) }) {
			lost = append(lost, fmt.Sprintf("JSON object declared at %s, with the fields .%s", d.Where, strings.Join(d.Fields.Sorted(), " .")))
		}
	}
	return lost
}

// matchDocuments computes a maximum bipartite matching. It returns the index of the
// released document that each current one serves, or -1.
func matchDocuments(released, current []Document) []int {
	candidates := make([][]int, len(released))
	for r, d := range released {
		for c, other := range current {
			if covers(other, d) {
				candidates[r] = append(candidates[r], c)
			}
		}
		slices.SortStableFunc(candidates[r], func(a, b int) int { return cmp.Compare(len(current[a].Facts), len(current[b].Facts)) })
	}
	owner := slices.Repeat([]int{-1}, len(current))
	var assign func(r int, tried map[int]bool) bool
	assign = func(r int, tried map[int]bool) bool {
		for _, c := range candidates[r] {
			if !tried[c] {
				tried[c] = true
				if owner[c] < 0 || assign(owner[c], tried) {
					owner[c] = r
					return true
				}
			}
		}
		return false
	}
	// A matched document stays matched. Unchanged ones go first, so that the one that is
	// left over is the one that changed.
	var first, second []int
	for r, d := range released {
		unchanged := func(c int) bool { return len(current[c].Facts) == len(d.Facts) && file(current[c]) == file(d) }
		if slices.ContainsFunc(candidates[r], unchanged) {
			first = append(first, r)
		} else {
			second = append(second, r)
		}
	}
	slices.SortStableFunc(second, func(a, b int) int { return cmp.Compare(len(released[b].Facts), len(released[a].Facts)) })
	for _, r := range append(first, second...) {
		assign(r, make(map[int]bool))
	}
	return owner
}

func file(d Document) string {
	name, _, _ := strings.Cut(d.Where, ":")
	return name
}

func covers(other, d Document) bool {
	for fact := range d.Facts {
		if !other.Facts[fact] {
			return false
		}
	}
	return true
}

// absorbs reports whether d can have been merged into other. A single name is too common
// to count as evidence, unless it is the only one in both.
func absorbs(other, d Document) bool {
	return covers(other, d) && (len(d.Fields) > 1 || len(other.Fields) == len(d.Fields))
}

// resembles reports whether other can be d after fields were removed or renamed. A much larger
// document that only shares common names, such as topic and partition, cannot.
func resembles(d, other Document) bool {
	if len(d.Fields) == 1 {
		return len(other.Fields) <= 1
	}
	kept := len(d.Fields) - len(Lost(d.Fields, other.Fields))
	return 2*kept >= len(d.Fields) && 3*kept >= len(other.Fields)
}

func distance(a, b Document) int { return len(Lost(a.Facts, b.Facts)) + len(Lost(b.Facts, a.Facts)) }
