//go:build !next

package level

// Known is the highest level that this program knows.
const Known = Integrity
