//go:build simulation

package simulation

import (
	"net"
	"slices"

	"github.com/raftsman/raftsman/internal/raftnet"
)

// linkSeam has the connections between nodes. Each class can fail alone: a wrong MTU stops only large
// messages, and a full table of connections stops only the class that is dialled on demand.
const linkSeam = "peer-link"

// forgotten silences the connections that exist, as a restarted firewall does. New ones work.
var forgotten = effect{"forgotten", dropped.err}

func linkFaults() []fault {
	classes := []string{anyOperation}
	for class := raftnet.Control; class <= raftnet.Bulk; class++ {
		classes = append(classes, class.String())
	}
	return combine(linkSeam, []string{"to", "from"}, classes, dropped, refused, forgotten)
}

// A peerConn is the dialling end of a connection between nodes.
type peerConn struct {
	net.Conn
	from, to *member
	older    []*activeFault // than the connection
	class    string
	silent   bool
}

func newPeerConn(conn net.Conn, from, to *member) *peerConn {
	return &peerConn{Conn: conn, from: from, to: to, older: []*activeFault{from.fault.Load(), to.fault.Load()}}
}

func (l *peerConn) Write(p []byte) (int, error) {
	if l.class == "" {
		l.class = classOf(p).String()
	}
	for _, hit := range []*activeFault{l.from.hit(operation{linkSeam, "from", l.class}), l.to.hit(operation{linkSeam, "to", l.class})} {
		switch {
		case hit == nil || l.silent || hit.outcome == forgotten && slices.Contains(l.older, hit):
		case hit.outcome == refused:
			l.Close()
		default:
			l.silent = true
			go func() { // the stream has a gap, so it cannot continue
				<-hit.ended
				l.Close()
			}()
		}
	}
	if l.silent {
		return len(p), nil
	}
	return l.Conn.Write(p)
}

// classOf reads a hello, whose layout is in package raftnet.
func classOf(hello []byte) raftnet.Class {
	at := helloHeader
	for range 2 { // a string and a node id
		at += 1 + int(hello[at]) + 4
	}
	return raftnet.Class(hello[at])
}
