package torture

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

// Lasting faults leave every partition a connected majority with working disks. So each
// partition must acknowledge records while they last (probe.go).

// Link is the condition of the network between two nodes. The zero value is healthy.
type Link struct {
	Cut   bool
	Delay time.Duration // in each direction
	MTU   int           // larger packets are lost; 0: none are
}

// DiskSpeed is the condition of a node's disk. The zero value is healthy.
type DiskSpeed struct {
	Fsync time.Duration // what each fsync takes longer
	Rate  int64         // bytes per second that it writes at most; 0: no limit
	Hangs bool
}

// Hardware is what a cluster runs on. A method returns ErrNotNow if the target can't do it.
type Hardware interface {
	SetLink(a, b Machine, l Link)
	SetDisk(m Machine, d DiskSpeed) error
	// Starve lets a node run only for a tenth of each period, until end is called.
	Starve(m Machine, period time.Duration) (end func() error, err error)
}

// degradable is a target whose hardware can be made worse.
type degradable interface {
	reverter
	hardware() Hardware
}

// siege is one lasting fault.
type siege struct {
	*run
	hw     Hardware
	rnd    *rand.Rand
	nodes  []Machine // in random order
	delays delays
	undo   []func() error
}

func (r *run) lastingFaults(t degradable) (all []fault) {
	for _, f := range []struct {
		name  string
		begin func(*siege) (string, error)
		// general: it is on all nodes, and one of them may be lost on top.
		general bool
	}{
		{"node-down", (*siege).nodeDown, false},
		{"node-cut-off", func(s *siege) (string, error) { return s.isolate(Link{Cut: true}), nil }, false},
		{"link-cut", (*siege).linkCut, false},
		{"mtu", func(s *siege) (string, error) { return s.isolate(Link{MTU: probeMTU}), nil }, false},
		{"disk-hang", (*siege).diskHang, false},
		{"starve", (*siege).starve, false},
		{"far", (*siege).far, true},
		{"slow-fsync", (*siege).slowFsync, true},
		{"disk-cap", (*siege).diskCap, true},
	} {
		all = append(all, fault{name: f.name, alone: true, begin: func(ctx context.Context, rnd *rand.Rand) (string, func() error, error) {
			s := &siege{run: r, hw: t.hardware(), rnd: rnd, nodes: t.machines()}
			if len(s.nodes) < 3 || r.target.died() != nil || r.recovered(ctx) != nil {
				return "", nil, ErrNotNow
			}
			rnd.Shuffle(len(s.nodes), func(i, j int) { s.nodes[i], s.nodes[j] = s.nodes[j], s.nodes[i] })
			what, err := f.begin(s)
			if err == nil {
				err = r.probe(ctx, s.delays)
			}
			if err == nil && f.general && rnd.IntN(2) == 0 {
				what += ", and then the loss " + s.isolate(Link{Cut: true})
				err = r.probe(ctx, s.delays)
			}
			if err != nil {
				return "", nil, errors.Join(err, s.end())
			}
			return what, s.end, nil
		}})
	}
	return all
}

func (s *siege) end() (err error) {
	for _, undo := range s.undo {
		err = errors.Join(err, undo())
	}
	return err
}

func (s *siege) link(a, b Machine, l Link) {
	s.hw.SetLink(a, b, l)
	s.undo = append(s.undo, func() error { s.hw.SetLink(a, b, Link{}); return nil })
}

func (s *siege) disks(nodes []Machine, d DiskSpeed) error {
	for _, m := range nodes {
		if err := s.hw.SetDisk(m, d); err != nil {
			return err
		}
		s.undo = append(s.undo, func() error { return s.hw.SetDisk(m, DiskSpeed{}) })
	}
	return nil
}

// isolate puts all links of one node into a condition.
func (s *siege) isolate(l Link) string {
	for _, other := range s.nodes[1:] {
		s.link(s.nodes[0], other, l)
	}
	return fmt.Sprint("of ", s.nodes[0])
}

func (s *siege) nodeDown() (string, error) {
	m := s.nodes[0]
	if err := m.Halt(true, s.rnd); err != nil {
		return "", err
	}
	s.undo = append(s.undo, m.Start)
	return m.String(), nil
}

func (s *siege) linkCut() (string, error) {
	s.link(s.nodes[0], s.nodes[1], Link{Cut: true})
	return fmt.Sprintf("between %s and %s", s.nodes[0], s.nodes[1]), nil
}

func (s *siege) diskHang() (string, error) {
	return fmt.Sprint("of ", s.nodes[0]), s.disks(s.nodes[:1], DiskSpeed{Hangs: true})
}

func (s *siege) starve() (string, error) {
	period := time.Duration(200+s.rnd.IntN(1300)) * time.Millisecond
	if s.login.Load().profile.User != "" {
		s.delays.login = loginRoundTrips * period
	}
	end, err := s.hw.Starve(s.nodes[0], period)
	if err == nil {
		s.undo = append(s.undo, end)
	}
	return fmt.Sprintf("of %s, which runs every %s", s.nodes[0], period), err
}

func (s *siege) far() (string, error) {
	const roundTrip = 600 * time.Millisecond
	for i, a := range s.nodes {
		for _, b := range s.nodes[:i] {
			s.link(a, b, Link{Delay: roundTrip / 2})
		}
	}
	return fmt.Sprintf("with round trips of %s", roundTrip), nil
}

func (s *siege) slowFsync() (string, error) {
	s.delays.fsync = time.Duration(300+s.rnd.IntN(1201)) * time.Millisecond
	return fmt.Sprintf("of %s on all nodes", s.delays.fsync), s.disks(s.nodes, DiskSpeed{Fsync: s.delays.fsync})
}

func (s *siege) diskCap() (string, error) {
	rate := int64(256+s.rnd.IntN(768)) << 10
	return fmt.Sprintf("of %d KiB/s on all nodes", rate>>10), s.disks(s.nodes, DiskSpeed{Rate: rate})
}
