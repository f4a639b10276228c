package compat

import (
	"fmt"
	"maps"
	"slices"
)

// Facts is a set of statements about one version, each worded for a failure message,
// such as "metric raftsman_ready is a gauge".
type Facts map[string]bool

// Add formats a fact and adds it to the set.
func (f Facts) Add(format string, args ...any) { f[fmt.Sprintf(format, args...)] = true }

// Sorted returns the facts in order.
func (f Facts) Sorted() []string { return slices.Sorted(maps.Keys(f)) }

// Lost returns the released facts that current lacks, in order.
func Lost(released, current Facts) []string {
	return slices.DeleteFunc(released.Sorted(), func(fact string) bool { return current[fact] })
}

// LostInEveryRound compares observations that depend on timing. It returns the facts that
// the release showed in every round and the working tree in none, and stops as soon as
// there are no such facts. An error counter that only one run of the release happened to
// show is therefore not reported.
func LostInEveryRound(rounds int, observe func(round int) (released, current Facts)) []string {
	lost := Lost(observe(0))
	for round := 1; round < rounds && len(lost) > 0; round++ {
		released, current := observe(round)
		lost = slices.DeleteFunc(lost, func(fact string) bool { return !released[fact] || current[fact] })
	}
	return lost
}
