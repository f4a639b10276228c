//go:build simulation

package simulation

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/raftsman/raftsman/internal/torture"
)

// A seam is where a node meets its surroundings. Each seam lists its operations from its interface, and
// calls member.pass for every one that a node performs. A generated fault gives one operation of one node
// one outcome, until the fault ends.

// An operation is what a node does at a seam.
type operation struct {
	seam    string
	subject string // a kind of file, or a direction; may be empty
	name    string // or anyOperation
}

// anyOperation stands for all operations of a seam and subject.
const anyOperation = "all"

// An effect replaces the result of an operation.
type effect struct {
	name string
	err  error // nil: the operation hangs
}

var hang = effect{name: "hang"}

// A fault is one row of the generated table.
type fault struct {
	operation
	outcome   effect
	fromStart bool // the node starts with the fault
}

// String returns a name such as "file:segment:open:EACCES".
func (f fault) String() string {
	parts := []string{f.seam, f.subject, f.name, f.outcome.name}
	if f.fromStart {
		parts = append(parts, "from-start")
	}
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), ":")
}

func generateFaults() []fault {
	return slices.Concat(fileFaults(), storeFaults(), etcdFaults(), linkFaults(), peerFaults(), clientFaults(), flagFaults())
}

// combine returns a fault for each subject, operation and outcome.
func combine(seam string, subjects, names []string, outcomes ...effect) (all []fault) {
	for _, subject := range subjects {
		for _, name := range names {
			for _, o := range outcomes {
				all = append(all, fault{operation: operation{seam, subject, name}, outcome: o})
			}
		}
	}
	return all
}

// alsoFromStart adds each fault again, for a node that starts with it.
func alsoFromStart(faults []fault) []fault {
	for _, f := range slices.Clone(faults) {
		f.fromStart = true
		faults = append(faults, f)
	}
	return faults
}

// census records the operations that nodes have performed. A fault of any other changes nothing.
type census struct {
	mu      sync.Mutex
	serving map[operation]bool // false if only starting nodes have performed it
}

func (c *census) note(op operation, serving bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.serving == nil {
		c.serving = map[operation]bool{}
	}
	c.serving[op] = c.serving[op] || serving
}

// reaches reports whether a node can meet a fault. A file's fault is present from the start only if no
// running node would meet it, because most such faults just keep the node off.
func (c *census) reaches(f fault) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	serving, performed := c.serving[f.matched()]
	switch {
	case f.name == anyOperation:
		return true
	case f.seam == fileSeam:
		return performed && serving != f.fromStart
	}
	return serving || performed && f.fromStart
}

// activeFault is a fault that a node has.
type activeFault struct {
	fault
	ended chan struct{}

	mu   sync.Mutex
	file string // that oneSegment has chosen
	gone bool   // that file was renamed or removed
}

// hit notes an operation, and returns the node's fault if that applies to it.
func (m *member) hit(op operation) *activeFault {
	m.c.census.note(op, m.serving.Load())
	f := m.fault.Load()
	if f == nil {
		return nil
	}
	if want := f.matched(); want.seam != op.seam || want.subject != op.subject || want.name != op.name && want.name != anyOperation {
		return nil
	}
	return f
}

// pass returns the error that an operation gets instead of its result, or nil.
func (m *member) pass(ctx context.Context, op operation) error { return m.hit(op).strike(ctx) }

// strike returns the outcome. A hang lasts until the fault or ctx ends. f may be nil.
func (f *activeFault) strike(ctx context.Context) error {
	if f == nil {
		return nil
	}
	if f.outcome.err != nil {
		return f.outcome.err
	}
	select {
	case <-f.ended:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *cluster) impairment(f fault) torture.Impairment {
	return torture.Impairment{
		Name: f.String(), Unnoticed: f.seam == clientSeam || slices.Contains(vitalMessages, f.operation),
		Possible: func() bool { return c.census.reaches(f) },
		Begin:    func(victim torture.Node, rnd *rand.Rand) (func() error, error) { return victim.(*member).begin(f, rnd) },
	}
}

// begin gives the node a fault. After its end, the node is started again if it has stopped itself.
func (m *member) begin(f fault, rnd *rand.Rand) (end func() error, err error) {
	active := &activeFault{fault: f, ended: make(chan struct{})}
	if f.fromStart {
		if err := m.Halt(false, rnd); err != nil {
			return nil, err
		}
		if f.outcome != hang { // node.New would not return
			m.fault.Store(active)
		}
		_ = m.Start() // a node that refuses to start is off
	}
	m.fault.Store(active)
	return func() error {
		m.fault.Store(nil)
		close(active.ended)
		if m.runs == nil {
			return m.Start()
		}
		if f.seam == flagSeam {
			return errors.Join(m.Halt(false, rnd), m.Start())
		}
		return m.restartIfEnded()
	}, nil
}

// memberAt returns the node with an address, or nil.
func (c *cluster) memberAt(addr net.Addr) *member {
	host, _, _ := strings.Cut(addr.String(), ":")
	c.nodesMu.Lock()
	defer c.nodesMu.Unlock()
	for _, m := range c.nodes {
		if m.at.Addr(0).IP.String() == host {
			return m
		}
	}
	return nil
}
