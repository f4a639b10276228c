package kafka

import (
	"errors"
	"syscall"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
	"github.com/raftsman/raftsman/internal/security/tlsnet"
)

// A request that its client has given up must not use up the quota, or a client that retries never gets on.
// But the end of a connection travels behind its bytes, and does not arrive while the socket is full. A closed
// socket answers any byte with a reset, however. So such a client is sent the first byte of its response early.
// That is the highest byte of the length, and 0.

const (
	// fullSocket is how many unread bytes may hide the end of a connection.
	fullSocket = 32 << 10
	// probeWait is how long the reset may take.
	probeWait = 64 * time.Millisecond
)

var (
	errClientGone = errors.New("the client has gone while it was throttled")
	errProbed     = errors.New("the response is too long for its first byte, which was sent early")
)

// inspect reports whether the client is known to have gone, and whether that could be hidden.
func (c *conn) inspect() (gone, hidden bool) {
	socket, ok := tlsnet.Raw(c.nc).(syscall.Conn)
	if !ok { // a pipe refuses a deadline once either end is closed
		return c.nc.SetReadDeadline(time.Time{}) != nil, false
	}
	gone, unread := inspectSocket(socket)
	return gone, unread >= fullSocket
}

// probe fails if the client has gone. It reports whether it has sent the first byte of the next response.
// Only the reader's own request may be pending.
func (c *conn) probe() (sent bool, err error) {
	gone, hidden := c.inspect()
	if gone {
		return false, errClientGone
	}
	if !hidden || !c.queue.idle() || c.mute.Load() {
		return false, nil
	}
	if err := c.nc.SetWriteDeadline(time.Now().Add(c.srv.opts.Limits.StallTimeout)); err != nil {
		return false, err
	}
	if _, err := c.nc.Write([]byte{0}); err != nil {
		return false, err
	}
	for pause := probeWait / 64; pause < probeWait; pause *= 2 {
		if pace.Sleep(c.open, pause) != nil {
			return true, errStopped
		}
		if gone, _ := c.inspect(); gone {
			return true, errClientGone
		}
	}
	return true, nil
}
