package raftsmantest

import (
	"context"
	"net"
	"sync"
	"syscall"

	"github.com/raftsman/raftsman/internal/base/dial"
	"github.com/raftsman/raftsman/pkg/node"
)

// network tracks the connections that nodes open, so that it can cut a node off.
type network struct {
	nodeAt map[string]int // by address; complete before a node starts

	mu           sync.Mutex
	disconnected map[int]bool
	links        map[*link]struct{}
}

// link is a connection from a node. to is 0 for etcd.
type link struct {
	net.Conn
	network  *network
	from, to int
}

func newNetwork() *network {
	return &network{nodeAt: make(map[string]int), disconnected: make(map[int]bool), links: make(map[*link]struct{})}
}

// attach routes a node's connections through the network.
func (n *network) attach(cfg *node.Config) {
	id := int(cfg.NodeID)
	for _, addr := range []string{cfg.PeerAddr, cfg.HTTPAddr, cfg.Listeners[0].Addr} {
		n.nodeAt[addr] = id
	}
	for _, open := range []*dial.Func{&cfg.Dial, &cfg.DialHTTP, &cfg.DialForward, &cfg.Etcd.Dial} {
		*open = n.dialer(id, *open)
	}
}

func (n *network) dialer(from int, open dial.Func) dial.Func {
	if open == nil {
		open = dial.TCP(0)
	}
	return func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := open(ctx, addr)
		if err != nil {
			return nil, err
		}
		l := &link{conn, n, from, n.nodeAt[addr]}
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.isCutLocked(l) {
			conn.Close()
			return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: conn.RemoteAddr(), Err: syscall.EHOSTUNREACH}
		}
		n.links[l] = struct{}{}
		return l, nil
	}
}

func (n *network) isCutLocked(l *link) bool {
	return l.from != l.to && (n.disconnected[l.from] || n.disconnected[l.to])
}

func (n *network) isDisconnected(id int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.disconnected[id]
}

func (n *network) setDisconnected(id int, disconnected bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.disconnected[id] = disconnected
	for l := range n.links {
		if n.isCutLocked(l) {
			l.Conn.Close()
		}
	}
}

// Close implements net.Conn.
func (l *link) Close() error {
	l.network.mu.Lock()
	delete(l.network.links, l)
	l.network.mu.Unlock()
	return l.Conn.Close()
}
