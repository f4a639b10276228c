//go:build !linux

package vfs

// AdviseSequential has an effect only on Linux.
func AdviseSequential(File) {}
