//go:build simulation

package simulation

import (
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/testkit/simnet"
	"github.com/raftsman/raftsman/internal/torture"
)

// SetLink implements torture.Hardware.
func (c *cluster) SetLink(a, b torture.Machine, l torture.Link) {
	w := a.(*member).at.To(b.(*member).at)
	c.net.Set(simnet.Rule{Held: l.Cut, Delay: l.Delay, MTU: l.MTU}, w, w.Back())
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
	ways := append(routes(m.at, slices.Concat(c.hosts(), etcdHosts, []simnet.Host{clientsHost, sourceHost})...), m.at.To(m.at))
	set := func(stopped bool) func() error {
		return func() error {
			c.net.Set(simnet.Rule{Held: stopped}, ways...)
			m.drive.Set(torture.DiskSpeed{Hangs: stopped})
			return nil
		}
	}
	return torture.Duty(period, set(true), set(false)), nil
}
