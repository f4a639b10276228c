package tierstore

import (
	"context"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
	"github.com/raftsman/raftsman/internal/cluster/health"
)

const (
	probeInterval, probeTimeout = 2 * time.Second, 10 * time.Second
	// lackingAfter hides a failure that the next probes overcome.
	lackingAfter = 3 * time.Second
	// confirmedAfter is longer than any node needs to notice that the store is back, so the end of an
	// outage of all nodes moves no leadership.
	confirmedAfter = probeTimeout + 2*probeInterval
)

// probes is a series of reads of the marker with the same result. The zero value is none.
type probes struct {
	failed      bool
	first, last time.Time // the time that it covers
	running     time.Time // when the next began, or zero
}

func (p *probes) end(failed bool, now time.Time) {
	if p.first.IsZero() || p.failed != failed {
		if p.first = now; failed {
			p.first = p.running
		}
	}
	p.failed, p.last, p.running = failed, now, time.Time{}
}

func (p *probes) access(now time.Time) health.StoreAccess {
	hangs := !p.running.IsZero() && now.Sub(p.running) > probeTimeout // a mount may ignore the timeout
	switch lasted := p.last.Sub(p.first); {
	case hangs, p.failed && lasted >= lackingAfter:
		return health.StoreLacking
	case !p.failed && lasted >= confirmedAfter && now.Sub(p.last) <= lackingAfter:
		return health.StoreConfirmed
	}
	return ""
}

// Access returns whether this node can use the cluster's store. It does not block. The node probes the
// store for as long as the last call had doubt, or the last probe failed.
func (s *Service) Access(doubt bool) health.StoreAccess {
	v := s.opts.Metadata.View()
	id := v.TieredStorage.ID
	used := id != "" && s.inUse(v)
	s.mu.Lock()
	defer s.mu.Unlock()
	unknown := s.reading.id != id
	doubt = used && (doubt || unknown || s.probes.failed)
	if doubt && !s.doubt {
		s.probing.signal()
	}
	s.doubt = doubt
	switch {
	case !used:
		return ""
	case unknown:
		return health.StoreLacking
	}
	return s.probes.access(time.Now())
}

func (s *Service) probe(ctx context.Context, v *cluster.View) (time.Duration, error) {
	s.mu.Lock()
	doubt := s.doubt
	if s.probes.running = time.Now(); !doubt {
		s.probes = probes{}
	}
	s.mu.Unlock()
	if !doubt {
		return idlePause, nil
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	err := s.check(ctx, v.TieredStorage.ID)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.probes.end(err != nil, time.Now())
	if reported := s.reading.id == "" || s.unreachable; reported != (err != nil) {
		s.watching.signal()
	}
	return probeInterval, nil
}
