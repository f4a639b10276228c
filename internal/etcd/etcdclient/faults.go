package etcdclient

import (
	"slices"
	"time"
)

// reportAfter keeps a restart or a short stall of a member out of the health report.
const reportAfter = 5 * time.Second

// fault is the latest of a series of errors. The zero value is none.
type fault struct {
	err         error
	first, last time.Time
}

func (f *fault) note(err error) (began bool) {
	began, f.err, f.last = f.err == nil, err, time.Now()
	if began {
		f.first = f.last
	}
	return began
}

func (f fault) lasting() bool { return f.last.Sub(f.first) >= reportAfter }

// Fault is a member that a client does not use.
type Fault struct {
	Member string // HOST:PORT, followed by the IP address if the host is a name; behind a proxy, the endpoint
	Why    error
	Down   bool // there is no connection
}

// Faults returns the members that have been failing for some seconds while another works. It contacts nobody.
func (c *Client) Faults() (faults []Fault) {
	p := c.policy.current.Load()
	if p == nil {
		return nil
	}
	given := c.Endpoints() // SetEndpoints takes p.mu under the client's lock
	p.mu.Lock()
	defer p.mu.Unlock()
	all := p.membersLocked()
	alone := len(all) == 1 // and therefore not probed
	if !slices.ContainsFunc(all, func(m *member) bool { return m.ready && (m.verdict == passed || alone) }) {
		return nil
	}
	for _, e := range p.endpoints {
		if removed := c.removed.Load(); removed != nil && e.index < len(given) && slices.Contains(*removed, given[e.index]) {
			continue // it has its own finding
		}
		reached := p.reachedLocked(e.index)
		if !reached && e.lookup.lasting() {
			faults = append(faults, Fault{e.addr.Addr, e.lookup.err, true})
			continue
		}
		for _, m := range e.members {
			// A name may have addresses on which etcd does not listen.
			if m.fault.lasting() && !alone && (m.wasReady || !reached) {
				name := m.name
				if e.proxied() && e.index < len(given) {
					name = given[e.index]
				}
				faults = append(faults, Fault{name, m.fault.err, !m.ready})
			}
		}
	}
	return faults
}
