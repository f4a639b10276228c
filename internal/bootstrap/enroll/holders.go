package enroll

import (
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
)

const (
	wantedHolders = 3
	// maxHolderAbsence bounds how long a holder of the CA's key is down before another node gets the key.
	maxHolderAbsence = 10 * time.Minute
)

// HasKey reports whether this node has the current key of the built-in CA.
func (s *Service) HasKey() bool { return s.holds(recordOf(s.Store.View())) }

// lostHolders returns the holders that have been down for too long. It is called at each upkeep.
func (s *Service) lostHolders(v *cluster.View, now time.Time) (lost []int32) {
	limit := maxHolderAbsence
	if s.RebuildDelay > 0 {
		limit = min(limit, s.RebuildDelay)
	}
	before := s.downSince
	s.downSince = make(map[int32]time.Time)
	for _, id := range recordOf(v).Holders {
		if _, registered := v.Nodes[id]; registered || id == s.Self || v.Source != cluster.SourceEtcd {
			continue
		}
		since, known := before[id]
		if !known {
			since = now
		}
		if s.downSince[id] = since; now.Sub(since) >= limit {
			lost = append(lost, id)
		}
	}
	return lost
}

// chooseHolders makes up for decommissioned and lost holders with the secured nodes that have the
// lowest ids. Lost holders stay listed, because they may return with the only copy of the key.
func chooseHolders(v *cluster.View, holders, lost []int32, self int32) []int32 {
	leaves := func(id int32) bool { return v.Wishes[id].State == cluster.WishDecommissioned }
	chosen, wanted := slices.DeleteFunc(slices.Clone(holders), leaves), wantedHolders
	for _, id := range chosen {
		if slices.Contains(lost, id) {
			wanted++
		}
	}
	// This node has the key, but is not listed if an operator has restored it from a copy.
	running := func(id int32) bool { _, registered := v.Nodes[id]; return registered || id == self }
	if !slices.ContainsFunc(chosen, running) && !leaves(self) {
		chosen = append(chosen, self)
	}
	for _, id := range v.NodeIDList() {
		if len(chosen) < wanted && !slices.Contains(chosen, id) && !leaves(id) && v.Nodes[id].Security.Generation > 0 {
			chosen = append(chosen, id)
		}
	}
	if len(chosen) == 0 {
		return []int32{self}
	}
	return chosen
}

// withoutReplaced drops the holders that are down and were made up for. Their key is of no use
// after a step of a rotation.
func withoutReplaced(v *cluster.View, holders []int32, self int32) []int32 {
	if len(holders) <= wantedHolders {
		return holders
	}
	return slices.DeleteFunc(slices.Clone(holders), func(id int32) bool {
		_, registered := v.Nodes[id]
		return !registered && id != self
	})
}
