//go:build !next

package partition

// nextKinds are the kinds that only a build of the next version knows.
var nextKinds []kindSpec

// note is where the next version adds an entry at the start of a leader's term.
func (*Solo) note() {}
