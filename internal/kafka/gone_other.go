//go:build !linux

package kafka

import "syscall"

// inspectSocket cannot tell on this system, so a throttled request waits for its turn even if its client has gone.
func inspectSocket(syscall.Conn) (closed bool, unread int) { return false, 0 }
