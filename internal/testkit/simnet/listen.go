package simnet

import (
	"context"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"
)

// The range of ephemeral ports, as on Linux.
const firstEphemeral, ephemeralPorts = 32768, 28232

func (n *Network) ephemeralLocked() int {
	for {
		n.port++
		if port := firstEphemeral + n.port%ephemeralPorts; len(n.listeners[port]) == 0 {
			return port
		}
	}
}

// listenerLocked returns the listener that serves addr or conflicts with it, or nil.
func (n *Network) listenerLocked(addr *net.TCPAddr) *listener {
	for _, l := range n.listeners[addr.Port] {
		if l.addr.IP.Equal(addr.IP) || l.addr.IP.IsUnspecified() || addr.IP.IsUnspecified() {
			return l
		}
	}
	return nil
}

func resolve(addr string) (*net.TCPAddr, error) {
	tcp, err := net.ResolveTCPAddr("tcp", strings.TrimPrefix(addr, "http://"))
	if err == nil && tcp.IP == nil {
		tcp.IP = net.IPv6unspecified
	}
	return tcp, err
}

// Listen is net.Listen for TCP.
func (n *Network) Listen(_, addr string) (net.Listener, error) {
	tcp, err := resolve(addr)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if tcp.Port == 0 {
		tcp.Port = n.ephemeralLocked()
	}
	l := &listener{n: n, addr: tcp}
	l.accept.turned.L = &n.mu
	if n.listenerLocked(tcp) != nil {
		return nil, l.failed("listen", os.NewSyscallError("bind", syscall.EADDRINUSE))
	}
	n.listeners[tcp.Port] = append(n.listeners[tcp.Port], l)
	return l, nil
}

// Dial connects a host to an address. It waits while the route is cut in either direction.
func (n *Network) Dial(ctx context.Context, from Host, addr string) (net.Conn, error) {
	return n.DialFrom(ctx, from.Addr(0).IP, addr)
}

// DialFrom is Dial with a source address.
func (n *Network) DialFrom(ctx context.Context, from net.IP, addr string) (net.Conn, error) {
	to, err := resolve(addr)
	if err != nil {
		return nil, err
	}
	time.Sleep(slowest) // the handshake
	n.mu.Lock()
	defer n.mu.Unlock()
	stop := context.AfterFunc(ctx, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.turned.Broadcast()
	})
	defer stop()
	w := hostOf(from).To(hostOf(to.IP))
	for ctx.Err() == nil && !n.refusing[w.To] && (n.cutLocked(w) || n.cutLocked(w.Back())) {
		n.turned.Wait()
	}
	failed := func(err error) error { return &net.OpError{Op: "dial", Net: "tcp", Addr: to, Err: err} }
	if ctx.Err() != nil {
		return nil, failed(ctx.Err())
	}
	l := n.listenerLocked(to)
	if l == nil || n.refusing[w.To] {
		return nil, failed(os.NewSyscallError("connect", syscall.ECONNREFUSED))
	}
	there, back := newStream(n, w), newStream(n, w.Back())
	dialled := &conn{n: n, local: w.From, remote: w.To, localAddr: &net.TCPAddr{IP: from, Port: n.ephemeralLocked()}, remoteAddr: to, in: back, out: there}
	accepted := &conn{n: n, local: w.To, remote: w.From, localAddr: to, remoteAddr: dialled.localAddr, in: there, out: back}
	n.conns[dialled], n.conns[accepted] = true, true
	l.backlog = append(l.backlog, accepted)
	l.accept.turned.Broadcast()
	return dialled, nil
}

// listener is guarded by the network's lock.
type listener struct {
	n       *Network
	addr    *net.TCPAddr
	accept  side
	backlog []*conn
	closed  bool
}

func (l *listener) Addr() net.Addr { return l.addr }

func (l *listener) failed(op string, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Addr: l.addr, Err: err}
}

func (l *listener) Accept() (net.Conn, error) {
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	for {
		switch {
		case l.closed:
			return nil, l.failed("accept", net.ErrClosed)
		case l.accept.over():
			return nil, l.failed("accept", os.ErrDeadlineExceeded)
		case len(l.backlog) > 0:
			c := l.backlog[0]
			l.backlog = l.backlog[1:]
			return c, nil
		}
		l.accept.wait(time.Time{})
	}
}

// SetDeadline is that of net.TCPListener.
func (l *listener) SetDeadline(t time.Time) error {
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	l.accept.deadline = t
	l.accept.wakeAt(t)
	return nil
}

func (l *listener) Close() error {
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	if l.closed {
		return l.failed("close", net.ErrClosed)
	}
	l.closed = true
	l.n.listeners[l.addr.Port] = slices.DeleteFunc(l.n.listeners[l.addr.Port], func(other *listener) bool { return other == l })
	for _, c := range l.backlog {
		c.breakLocked()
	}
	l.accept.turned.Broadcast()
	return nil
}
