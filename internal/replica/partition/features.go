//go:build !next

package partition

// lastKind is the last kind of entries that this program knows.
const lastKind = kindTransactions

// note is where a later version adds an entry to the start of a leader's term.
func (*Partition) note() {}
