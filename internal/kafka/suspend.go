package kafka

import (
	"errors"
	"net"
)

var errSuspended = errors.New("the node can't serve now")

// lingerer is a TCP connection, with or without TLS.
type lingerer interface{ SetLinger(seconds int) error }

// A Port is a listening socket that can be closed for a while. The Accept of its Listener waits meanwhile.
// Both methods are idempotent.
type Port interface {
	Shut()
	Reopen() error
}

// Suspend closes the ports and cuts all connections until Resume, so that clients treat the node as one that is off.
// To accept connections and end them is not enough: franz-go keeps a coordinator for as long as that accepts them.
// What clients had sent may still take effect.
func (s *Server) Suspend() {
	s.mu.Lock()
	s.suspended = true
	s.mu.Unlock()
	for _, l := range s.opts.Listeners {
		if l.Port != nil {
			l.Port.Shut()
		}
	}
	for _, c := range s.open() {
		c.abort(errSuspended)
	}
}

// Resume lets clients come again. After an error, some ports are still closed, and it may be called again.
func (s *Server) Resume() error {
	s.mu.Lock()
	s.suspended = false
	s.mu.Unlock()
	var err error
	for _, l := range s.opts.Listeners {
		if l.Port != nil {
			err = errors.Join(err, l.Port.Reopen())
		}
	}
	return err
}

// reset makes the coming Close of a connection a reset instead of an orderly end.
// Connections that end before their first answer, that to ApiVersions aside (the
// node stops, or can't serve), end so: clients take an orderly end there for a
// sign of wrong security settings, and some then give up (franz-go fails an
// idempotent producer). It is set from the start, since a process that dies
// closes nothing itself.
func reset(nc net.Conn) {
	if tc, ok := nc.(lingerer); ok {
		tc.SetLinger(0)
	}
}

// orderly takes reset back: what is still to be sent is not lost by Close.
func orderly(nc net.Conn) {
	if tc, ok := nc.(lingerer); ok {
		tc.SetLinger(-1)
	}
}
