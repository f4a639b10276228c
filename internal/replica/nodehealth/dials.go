package nodehealth

import (
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/jobs"
	"github.com/raftsman/raftsman/internal/raftnet"
)

// compareDials reports whether this node alone cannot open connections. When a peer cannot, this node
// tries too, which takes less time than that peer's grace.
func (m *Monitor) compareDials(links []raftnet.Link, now time.Time) {
	peers := m.slow.conditions(now)
	for _, c := range peers {
		if len(c.Impaired) > 1 {
			m.Host.Net().TryDials()
			break
		}
	}
	jobs.PeerDials.Note(m.Board, nil, ownDialsFail(m.Self, links, peers))
}

// ownDialsFail returns nil for a single link, because that cannot show which end is at fault.
func ownDialsFail(self int32, links []raftnet.Link, peers map[int32]health.Condition) error {
	for _, l := range links {
		if l.DialErr == nil || slices.ContainsFunc(peers[l.Node].Impaired, func(node int32) bool { return node != self }) {
			return nil
		}
	}
	if len(links) < 2 {
		return nil
	}
	return links[0].DialErr
}
