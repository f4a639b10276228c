// Package invariants switches on assertions that only tests pay for. Guard each with Enabled, so that
// the compiler removes it from a build without the tag "invariants".
//
// An invariant must hold whatever a disk, etcd or a client supplies. Bad input is an error instead.
package invariants

import "fmt"

// Violated panics with a description of a broken invariant.
func Violated(format string, args ...any) {
	panic("BUG: invariant violated: " + fmt.Sprintf(format, args...))
}
