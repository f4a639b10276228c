package nodehealth

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/raftnet"
)

var errUnreachable = errors.New("the other nodes cannot send data to it")

// compareDials reports whether only this node's new connections fail. When a peer complains of one node
// or of several, this node tries those too, which takes less time than the grace.
func (m *Monitor) compareDials(links []raftnet.Link, now time.Time) {
	peers := m.slow.conditions(now)
	for _, l := range links {
		for _, c := range peers {
			if len(c.Impaired) > 1 || slices.Contains(c.Impaired, l.Node) {
				m.Host.Net().TryDial(l.Node)
			}
		}
	}
	jobs.PeerDials.Note(m.Board, nil, ownDialsFail(m.Self, links, peers))
}

// ownDialsFail returns an error if each link of this node fails in some direction, and no other link does.
// A single link cannot show which end is at fault.
func ownDialsFail(self int32, links []raftnet.Link, peers map[int32]health.Condition) error {
	if len(links) < 2 {
		return nil
	}
	for _, l := range links {
		theirs := peers[l.Node].Impaired
		if l.DialErr == nil && len(theirs) == 0 || slices.ContainsFunc(theirs, func(node int32) bool { return node != self }) {
			return nil
		}
	}
	return cmp.Or(links[0].DialErr, errUnreachable)
}
