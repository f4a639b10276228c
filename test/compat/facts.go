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
