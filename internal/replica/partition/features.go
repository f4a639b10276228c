//go:build !next

package partition

// nextKinds is empty except with the build tag next, which simulates a later version for upgrade tests.
var nextKinds []kindSpec

// note does nothing. With the build tag next, it proposes a kindNote when a leader's term begins.
func (*Solo) note() {}
