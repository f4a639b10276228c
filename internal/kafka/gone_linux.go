package kafka

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// inspectSocket reports, without reading, whether the peer has closed a socket and how many bytes are unread.
func inspectSocket(socket syscall.Conn) (closed bool, unread int) {
	raw, err := socket.SyscallConn()
	if err != nil {
		return true, 0
	}
	err = raw.Control(func(fd uintptr) {
		events := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
		ready, _ := unix.Poll(events, 0) // after an error the caller asks again
		closed = ready > 0
		unread, _ = unix.IoctlGetInt(int(fd), unix.SIOCINQ)
	})
	return closed || err != nil, unread
}
