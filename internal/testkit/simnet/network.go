// Package simnet is a TCP network in memory, with latency and faults, for use in simulated time.
package simnet

import (
	"math/rand/v2"
	"net"
	"sync"
	"time"
)

// Host is a machine on the network, with the address 10.0.0.Host.
type Host int32

// loopback is the host of all other addresses.
const loopback Host = -1

// Addr returns the address of one of the host's ports.
func (h Host) Addr(port int) *net.TCPAddr {
	return &net.TCPAddr{IP: net.IPv4(10, 0, 0, byte(h)), Port: port}
}

func hostOf(ip net.IP) Host {
	if v4 := ip.To4(); v4 != nil && [3]byte(v4) == [3]byte{10, 0, 0} {
		return Host(v4[3])
	}
	return loopback
}

// To returns the route to another host.
func (h Host) To(other Host) Route { return Route{h, other} }

// Route is one direction between two hosts.
type Route struct{ From, To Host }

// Back returns the opposite direction.
func (w Route) Back() Route { return Route{w.To, w.From} }

// Rule is a fault on a route. The zero Rule lets all bytes pass.
type Rule struct {
	Held  bool          // bytes wait, as if all packets were lost
	Delay time.Duration // each write arrives that much later
	Loss  float64       // the probability that a write needs a retransmission
	MTU   int           // a larger write waits, and blocks those after it; 0 is no limit
}

// What a healthy network takes, and what a lost packet costs.
const (
	quickest, slowest = 50 * time.Microsecond, 500 * time.Microsecond
	retransmission    = 200 * time.Millisecond
)

// Network connects hosts.
type Network struct {
	mu        sync.Mutex
	rnd       *rand.Rand
	turned    sync.Cond // a rule changed
	rules     map[Route]Rule
	listeners map[int][]*listener // by port
	conns     map[*conn]bool      // both ends of each
	off       map[Host]bool       // hosts without power: nothing comes from there, and nothing gets there
	refusing  map[Host]bool       // those of them that refuse connections, as if only their process had ended
	written   map[Route]int       // bytes since TakeWritten
	port      int                 // counts the ephemeral ports
}

// New returns a network whose latencies and losses follow a seed.
func New(seed uint64) *Network {
	n := &Network{rnd: rand.New(rand.NewPCG(seed, 1<<33)), rules: make(map[Route]Rule), listeners: make(map[int][]*listener), conns: make(map[*conn]bool), off: make(map[Host]bool)}
	n.refusing, n.written = make(map[Host]bool), make(map[Route]int)
	n.turned.L = &n.mu
	return n
}

// TakeWritten returns the bytes that were written in each direction since the last call.
func (n *Network) TakeWritten() map[Route]int {
	n.mu.Lock()
	defer n.mu.Unlock()
	written := n.written
	n.written = make(map[Route]int)
	return written
}

// Set changes the rules of directions.
func (n *Network) Set(r Rule, ways ...Route) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, w := range ways {
		if r == (Rule{}) {
			delete(n.rules, w)
		} else {
			n.rules[w] = r
		}
	}
	n.wakeLocked()
}

func (n *Network) wakeLocked() {
	n.turned.Broadcast()
	for c := range n.conns {
		c.in.wake()
	}
}

// cutLocked says whether nothing passes now.
func (n *Network) cutLocked(w Route) bool { return n.rules[w].Held || n.off[w.From] || n.off[w.To] }

// tooLargeLocked says whether a write of so many bytes does not pass now.
func (n *Network) tooLargeLocked(w Route, bytes int) bool {
	mtu := n.rules[w].MTU
	return mtu > 0 && bytes > mtu
}

// Power switches a host off or on. Its connections break when it is on again: until
// then nobody tells the others.
func (n *Network) Power(p Host, on bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if on {
		delete(n.off, p)
		delete(n.refusing, p)
		n.resetLocked(func(w Route) bool { return w.From == p || w.To == p })
	} else {
		n.off[p] = true
	}
	n.wakeLocked()
}

// Refuse makes a host without power look as if its process had ended: connections to it are
// reset, and new ones refused.
func (n *Network) Refuse(p Host) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.refusing[p] = true
	n.resetLocked(func(w Route) bool { return w.From == p || w.To == p })
	n.wakeLocked()
}

// Reset breaks connections, as hosts do that know of none, where choose says so. It
// returns their number.
func (n *Network) Reset(choose func(Route) bool) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.resetLocked(choose)
}

func (n *Network) resetLocked(choose func(Route) bool) int {
	broken := 0
	for c := range n.conns {
		if choose(Route{c.local, c.remote}) {
			c.breakLocked()
			broken++
		}
	}
	return broken
}

// due says when something that is sent now arrives.
func (n *Network) due(w Route) time.Time {
	r := n.rules[w]
	d := quickest + time.Duration(n.rnd.Int64N(int64(slowest-quickest))) + r.Delay
	if r.Loss > 0 && n.rnd.Float64() < r.Loss {
		d += retransmission
	}
	return time.Now().Add(d)
}
