package replication

import (
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/pace"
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

// AwaitApplied returns nil once the state machine has all that this leader has committed so far. A
// follower may apply an entry, and show it to a client, before its leader does. It waits for a second at most.
func (g *Group) AwaitApplied() error {
	applied := func() uint64 { return max(g.lastApplied.Load(), g.end.get().index) } // or restored from a snapshot
	last := g.commitIndex()
	for entry := new(raft.Log); last > applied(); last-- { // raft keeps its own entries from the state machine
		if err := g.store.GetLog(last, entry); err != nil || entry.Type == raft.LogCommand {
			break
		}
	}
	for began := time.Now(); applied() < last; {
		if time.Since(began) > time.Second || pace.Sleep(g.life, time.Millisecond) != nil {
			return fmt.Errorf("entry %d is committed, but not applied yet", last)
		}
	}
	return nil
}

// leadsIn says that this replica leads, and that in this term. Its followers would take
// it for their leader if it asked them in another one.
func (g *Group) leadsIn(term uint64) bool {
	return g.raft.CurrentTerm() == term && g.raft.State() == raft.Leader && g.raft.CurrentTerm() == term
}
