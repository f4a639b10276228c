//go:build next

package featurelevel

// Next is the level of what only the next version knows: a note at the start of a
// partition leader's term, the dialler's level in the handshake between nodes, and
// the keys raised/<level> in etcd.
const Next = EtcdStorage + 1

// Known is the highest level that this program knows.
const Known = Next
