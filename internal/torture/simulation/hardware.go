//go:build simulation

package simulation

import (
	"time"

	"github.com/raftsman/raftsman/internal/torture"
)

// SetLink implements torture.Hardware.
func (c *cluster) SetLink(a, b torture.Machine, l torture.Link) {
	w := way{a.(*member).at, b.(*member).at}
	c.net.set(rule{held: l.Cut, delay: l.Delay, mtu: l.MTU}, w, w.back())
}

// SetDisk implements torture.Hardware.
func (c *cluster) SetDisk(m torture.Machine, d torture.DiskSpeed) error {
	m.(*member).drive.Set(d)
	return nil
}

// Starve implements torture.Hardware. Goroutines can't be stopped, so the node's network and
// its disk are.
func (c *cluster) Starve(machine torture.Machine, period time.Duration) (func() error, error) {
	m := machine.(*member)
	ways := []way{{m.at, etcdPlace}, {m.at, clientsPlace}, {m.at, sourcePlace}}
	for _, other := range c.nodes {
		ways = append(ways, way{m.at, other.at})
	}
	for _, w := range ways {
		ways = append(ways, w.back())
	}
	set := func(stopped bool) func() error {
		return func() error {
			c.net.set(rule{held: stopped}, ways...)
			m.drive.Set(torture.DiskSpeed{Hangs: stopped})
			return nil
		}
	}
	return torture.Duty(period, set(true), set(false)), nil
}
