//go:build simulation

package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"syscall"
	"time"
)

// A place is a host of the network: a node, etcd or all clients.
type place int32

const (
	etcdPlace    place = 0
	sourcePlace  place = 240 // the cluster that mirrors copy
	clientsPlace place = 250
)

func (p place) addr(port int) *net.TCPAddr {
	return &net.TCPAddr{IP: net.IPv4(10, 0, 0, byte(p)), Port: port}
}

// way is a direction between two places.
type way struct{ from, to place }

func (w way) back() way { return way{w.to, w.from} }

// rule is what becomes of bytes in one direction. The zero rule lets them pass.
type rule struct {
	held  bool          // they wait, as if packets were lost for as long
	delay time.Duration // each write arrives that much later
	loss  float64       // how probably one comes a retransmission later
	mtu   int           // a larger write waits, and all behind it; 0: none does
}

// What a healthy network takes, and what a lost packet costs.
const (
	quickest, slowest = 50 * time.Microsecond, 500 * time.Microsecond
	retransmission    = 200 * time.Millisecond
)

// network connects places in memory, in the time of its bubble.
type network struct {
	mu        sync.Mutex
	rnd       *rand.Rand
	turned    sync.Cond // a rule or a listener changed
	rules     map[way]rule
	listeners map[string]*listener
	conns     map[*conn]bool // both ends of each
	off       map[place]bool // hosts without power: nothing comes from there, and nothing gets there
	refusing  map[place]bool // those of them that refuse connections, as if only their process had ended
	written   map[way]int    // bytes since takeWritten
	port      int            // the last that was given to a connection
}

func newNetwork(seed uint64) *network {
	n := &network{rnd: rand.New(rand.NewPCG(seed, 1<<33)), rules: make(map[way]rule), listeners: make(map[string]*listener), conns: make(map[*conn]bool), off: make(map[place]bool)}
	n.refusing, n.written = make(map[place]bool), make(map[way]int)
	n.turned.L = &n.mu
	return n
}

// takeWritten returns the bytes that were written in each direction since the last call.
func (n *network) takeWritten() map[way]int {
	n.mu.Lock()
	defer n.mu.Unlock()
	written := n.written
	n.written = make(map[way]int)
	return written
}

// set changes the rules of directions.
func (n *network) set(r rule, ways ...way) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, w := range ways {
		if r == (rule{}) {
			delete(n.rules, w)
		} else {
			n.rules[w] = r
		}
	}
	n.wakeLocked()
}

func (n *network) wakeLocked() {
	n.turned.Broadcast()
	for c := range n.conns {
		c.in.wake()
	}
}

// cutLocked says whether nothing passes now.
func (n *network) cutLocked(w way) bool { return n.rules[w].held || n.off[w.from] || n.off[w.to] }

// tooLargeLocked says whether a write of so many bytes does not pass now.
func (n *network) tooLargeLocked(w way, bytes int) bool {
	mtu := n.rules[w].mtu
	return mtu > 0 && bytes > mtu
}

// power switches a host off or on. Its connections break when it is on again: until
// then nobody tells the others.
func (n *network) power(p place, on bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if on {
		delete(n.off, p)
		delete(n.refusing, p)
		n.resetLocked(func(w way) bool { return w.from == p || w.to == p })
	} else {
		n.off[p] = true
	}
	n.wakeLocked()
}

// refuse makes a host without power look as if its process had ended: connections to it are
// reset, and new ones refused.
func (n *network) refuse(p place) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.refusing[p] = true
	n.resetLocked(func(w way) bool { return w.from == p || w.to == p })
	n.wakeLocked()
}

// reset breaks connections, as hosts do that know of none, where choose says so. It
// returns their number.
func (n *network) reset(choose func(way) bool) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.resetLocked(choose)
}

func (n *network) resetLocked(choose func(way) bool) int {
	broken := 0
	for c := range n.conns {
		if choose(way{c.local, c.remote}) {
			c.breakLocked()
			broken++
		}
	}
	return broken
}

// listen is node.Config.Listen of a place.
func (n *network) listen(at place) func(network, addr string) (net.Listener, error) {
	return func(_, addr string) (net.Listener, error) {
		tcp, err := net.ResolveTCPAddr("tcp", addr)
		if err != nil {
			return nil, err
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		l := &listener{n: n, at: at, addr: tcp}
		if n.listeners[addr] != nil {
			return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: tcp, Err: syscall.EADDRINUSE}
		}
		n.listeners[addr] = l
		return l, nil
	}
}

// dial connects a place to an address.
func (n *network) dial(ctx context.Context, from place, addr string) (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	stop := context.AfterFunc(ctx, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.turned.Broadcast()
	})
	defer stop()
	addr = strings.TrimPrefix(addr, "http://")
	host, err := net.ResolveTCPAddr("tcp", addr)
	if err != nil {
		return nil, err
	}
	failed := func(err error) error { return &net.OpError{Op: "dial", Net: "tcp", Addr: host, Err: err} }
	w := way{from, place(host.IP.To4()[3])}
	for !n.refusing[w.to] && (n.cutLocked(w) || n.cutLocked(w.back())) {
		if ctx.Err() != nil {
			return nil, failed(context.Cause(ctx))
		}
		n.turned.Wait()
	}
	l := n.listeners[addr]
	if l == nil || n.refusing[w.to] {
		return nil, failed(syscall.ECONNREFUSED)
	}
	if ctx.Err() != nil {
		return nil, failed(context.Cause(ctx))
	}
	n.port = 20_000 + (n.port+1)%40_000
	there, back := newStream(n, w), newStream(n, w.back())
	dialled := &conn{n: n, local: w.from, remote: w.to, localAddr: from.addr(n.port), remoteAddr: host, in: back, out: there}
	accepted := &conn{n: n, local: w.to, remote: w.from, localAddr: host, remoteAddr: dialled.localAddr, in: there, out: back}
	n.conns[dialled], n.conns[accepted] = true, true
	l.waiting = append(l.waiting, accepted)
	n.turned.Broadcast()
	return dialled, nil
}

// due says when something that is sent now arrives.
func (n *network) due(w way) time.Time {
	r := n.rules[w]
	d := quickest + time.Duration(n.rnd.Int64N(int64(slowest-quickest))) + r.delay
	if r.loss > 0 && n.rnd.Float64() < r.loss {
		d += retransmission
	}
	return time.Now().Add(d)
}

type listener struct {
	n       *network
	at      place
	addr    *net.TCPAddr
	waiting []*conn
	closed  bool
}

func (l *listener) Addr() net.Addr { return l.addr }

func (l *listener) Accept() (net.Conn, error) {
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	for len(l.waiting) == 0 && !l.closed {
		l.n.turned.Wait()
	}
	if l.closed {
		return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.addr, Err: net.ErrClosed}
	}
	c := l.waiting[0]
	l.waiting = l.waiting[1:]
	return c, nil
}

func (l *listener) Close() error {
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	if l.closed {
		return &net.OpError{Op: "close", Net: "tcp", Addr: l.addr, Err: net.ErrClosed}
	}
	l.closed = true
	if l.n.listeners[l.addr.String()] == l {
		delete(l.n.listeners, l.addr.String())
	}
	for _, c := range l.waiting {
		c.breakLocked()
	}
	l.n.turned.Broadcast()
	return nil
}

func (w way) String() string { return fmt.Sprintf("%d to %d", w.from, w.to) }
