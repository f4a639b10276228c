//go:build !linux

package vfs

// oDirect is 0 where there is none.
const oDirect = 0
