//go:build next

package partition

import "github.com/raftsman/raftsman/internal/model/featurelevel"

// kindNote (feature level) changes no state. Upgrade tests use it as a kind that older programs
// do not know.
const kindNote kind = 23

var nextKinds = []kindSpec{
	{"note", featurelevel.Next, 1, 0, func(*Partition, entry) (*outcome, error) { return &outcome{}, nil }},
}

// note proposes a kindNote if the feature level allows it, and does not wait for the result.
func (s *Solo) note() {
	if s.p.cfg.allows(kindNote) {
		s.Group().Propose(nil, s.p.command(kindNote, int64(s.p.cfg.level())))
	}
}
