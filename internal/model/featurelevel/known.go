//go:build !next

package featurelevel

// Known is the highest level that this program knows.
const Known = EtcdStorage
