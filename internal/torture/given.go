package torture

import (
	"context"
	"math/rand/v2"
	"net"
)

// Given is a cluster that the caller runs, and does harm to.
type Given struct {
	Brokers func() []string // safe for concurrent use
	HTTP    func() []string // of the nodes that run
	Dial    func(ctx context.Context, network, addr string) (net.Conn, error)
	Size    int // nodes at the start
	Faults  []Fault
	// Gateways returns the addresses of Kafka gateways, like Brokers. It may be nil.
	Gateways func() []string
	// Site is needed for an operator.
	Site Site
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
	// Alone keeps other faults from running at the same time.
	Alone bool
	// Begin does it, to somebody that rnd chooses. end undoes it; nil: nothing is to
	// be undone. A fault that makes no sense now returns ErrNotNow.
	Begin func(ctx context.Context, rnd *rand.Rand) (what string, end func() error, err error)
}

func (g *Given) brokers() []string { return g.Brokers() }
func (g *Given) http() []string    { return g.HTTP() }
func (g *Given) size() int         { return g.Size }
func (g *Given) died() error       { return g.Died() }

func (g *Given) hardware() Hardware  { return g.Hardware }
func (g *Given) machines() []Machine { return g.Machines() }

func (g *Given) shut(rnd *rand.Rand) (Disk, string, func() error, error) { return g.Shut(rnd) }

func (g *Given) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return g.Dial(ctx, network, addr)
}

func (g *Given) faults() []fault { return asFaults(g.Faults) }
func (g *Given) site() Site      { return g.Site }

func asFaults(given []Fault) (all []fault) {
	for _, f := range given {
		all = append(all, fault{name: f.Name, alone: f.Alone, begin: f.Begin})
	}
	return all
}

// Close does nothing: the caller ends what he runs.
func (g *Given) Close() error { return nil }
