package torture

import (
	"context"
	"math/rand/v2"
	"net"
)

// Given is a cluster that the caller runs, and does harm to.
type Given struct {
	Brokers []string
	HTTP    func() []string // of the nodes that run
	Dial    func(ctx context.Context, network, addr string) (net.Conn, error)
	Faults  []Fault
	// Shut ends a node in order, so that its disk can be harmed; up starts it again.
	Shut func(rnd *rand.Rand) (d Disk, what string, up func() error, err error)
	// Machines returns the nodes that run, so that their disks can be reverted.
	Machines func() []Machine
	// Hardware is what the Machines run on; nil if it can't be changed.
	Hardware Hardware
	// Died says which node has ended though nobody ended it.
	Died func() error
}

// Fault is something that can be done to a Given.
type Fault struct {
	Name string
	// Begin does it, to somebody that rnd chooses. end undoes it; nil: nothing is to
	// be undone. A fault that makes no sense now returns ErrNotNow.
	Begin func(ctx context.Context, rnd *rand.Rand) (what string, end func() error, err error)
}

func (g *Given) brokers() []string { return g.Brokers }
func (g *Given) http() []string    { return g.HTTP() }
func (g *Given) size() int         { return len(g.Brokers) }
func (g *Given) died() error       { return g.Died() }

func (g *Given) hardware() Hardware  { return g.Hardware }
func (g *Given) machines() []Machine { return g.Machines() }

func (g *Given) shut(rnd *rand.Rand) (Disk, string, func() error, error) { return g.Shut(rnd) }

func (g *Given) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return g.Dial(ctx, network, addr)
}

func (g *Given) faults() (all []fault) {
	for _, f := range g.Faults {
		all = append(all, fault{name: f.Name, begin: f.Begin})
	}
	return all
}

// Close does nothing: the caller ends what he runs.
func (g *Given) Close() error { return nil }
