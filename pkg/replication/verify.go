package replication

import (
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// VerifyTerm returns nil once a majority has confirmed that this replica leads,
// and has led in the given term throughout.
func (g *Group) VerifyTerm(term uint64) error {
	if !g.leadsIn(term) {
		return fmt.Errorf("%w in term %d", raft.ErrNotLeader, term)
	}
	voters, _ := g.members()
	others := slices.DeleteFunc(slices.Clone(voters), func(r uint64) bool { return r == g.replica })
	self := len(voters) - len(others)
	if err := g.trans.Confirm(others, len(voters)/2+1-self, term); err != nil {
		return fmt.Errorf("%w: %w", raft.ErrLeadershipLost, err)
	}
	if now := g.raft.CurrentTerm(); now != term {
		return fmt.Errorf("%w: the term is %d, not %d", raft.ErrLeadershipLost, now, term)
	}
	return nil
}

// leadsIn says that this replica leads, and that in this term. Its followers would take
// it for their leader if it asked them in another one.
func (g *Group) leadsIn(term uint64) bool {
	return g.raft.CurrentTerm() == term && g.raft.State() == raft.Leader && g.raft.CurrentTerm() == term
}
