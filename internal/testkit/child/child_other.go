//go:build !linux

package child

import "syscall"

// killWithParent does nothing, because the parent-death signal is specific to Linux.
func killWithParent(*syscall.SysProcAttr) {}
