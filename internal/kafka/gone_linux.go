package kafka

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// inspectSocket reports, without reading, whether the peer has closed a socket and how many bytes are unread.
// After an error it knows of neither, and the caller asks again.
func inspectSocket(socket syscall.Conn) (closed bool, unread int) {
	raw, err := socket.SyscallConn()
	if err != nil {
		return false, 0
	}
	_ = raw.Control(func(fd uintptr) {
		events := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
		_, _ = unix.Poll(events, 0)
		closed = events[0].Revents&unix.POLLRDHUP != 0 // a reset sets it too
		unread, _ = unix.IoctlGetInt(int(fd), unix.SIOCINQ)
	})
	return closed, unread
}
