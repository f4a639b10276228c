package replication

import (
	"cmp"
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// A replica on a rolled-back disk may have forgotten terms, votes and acknowledged
// entries. It recovers in three stages (docs/adr/0033):
//
//  1. Isolated. It takes no raft messages, and asks all other voters for their terms and
//     the ends of their logs (inquiry.go). The highest end is its floor: every entry that
//     it helped to commit lies at or below it.
//  2. Catching up. It has adopted the highest term and given up its vote in that term.
//     It takes entries, and votes as if its log reached the floor. It does not stand.
//  3. Recovered. Its log has reached the floor, and it records that durably.
//
// The floor is kept in memory, so a restart returns to the first stage.

// keyRecovered is the last rollback that a replica has recovered from.
var keyRecovered = []byte("RecoveredFrom")

// quarantine is the state of a replica that was rolled back when it was opened.
type quarantine struct {
	rollback uint64
	floor    atomic.Pointer[floor] // nil while isolated
	over     atomic.Bool
}

// floor is the most advanced log among a group's voters.
type floor struct {
	end    position
	voters []uint64 // by that log
}

func (p position) compare(other position) int {
	return cmp.Or(cmp.Compare(p.term, other.term), cmp.Compare(p.index, other.index))
}

// checkRollback puts a group that is being opened into quarantine if it needs one.
func (g *Group) checkRollback() error {
	rollback, firstNew := g.host.history.Rollback()
	if rollback == 0 || firstNew != 0 && g.replica >= firstNew {
		return nil
	}
	recovered, err := getUint64(g.store, keyRecovered)
	if err == nil && recovered != rollback {
		g.quarantine = &quarantine{rollback: rollback}
		g.restrained = true
	}
	return err
}

// RolledBack reports whether the replica is still recovering from a rollback of its disk.
func (g *Group) RolledBack() bool { return g.quarantine != nil && !g.quarantine.over.Load() }

// isolated reports whether the replica is in the first stage of its recovery.
func (g *Group) isolated() bool { return g.RolledBack() && g.quarantine.floor.Load() == nil }

// admits reports whether a request from the network may reach raft.
func (q *quarantine) admits(cmd any) bool {
	if q.over.Load() {
		return true
	}
	f := q.floor.Load()
	if f == nil {
		return false
	}
	switch r := cmd.(type) {
	case *raft.RequestVoteRequest:
		return position{r.LastLogIndex, r.LastLogTerm}.compare(f.end) >= 0
	case *raft.RequestPreVoteRequest:
		return position{r.LastLogIndex, r.LastLogTerm}.compare(f.end) >= 0
	case *raft.TimeoutNowRequest:
		return false
	}
	return true
}

// setFloor ends the isolation. Later calls can only lower the floor: it may name an
// uncommitted entry that its only holder has lost since.
func (g *Group) setFloor(f floor, term uint64) error {
	old := g.quarantine.floor.Load()
	if old != nil && f.end.compare(old.end) >= 0 {
		return nil
	}
	if old == nil {
		if err := g.abstain(term); err != nil {
			return err
		}
	}
	g.quarantine.floor.Store(&f)
	return nil
}

// abstain durably raises the replica's term to at least term and uses up its vote in it.
func (g *Group) abstain(term uint64) error {
	if term > g.raft.CurrentTerm() {
		// Raft adopts the term of a vote request. Without an id it does so even if this
		// replica is not in its own, outdated configuration.
		header := g.header()
		header.ID = nil
		if _, err := g.trans.DeliverContext(g.life, &raft.RequestVoteRequest{RPCHeader: header, Term: term, LeadershipTransfer: true}); err != nil {
			return err
		}
	}
	now := g.raft.CurrentTerm()
	if now < term {
		return fmt.Errorf("raft is at term %d instead of %d", now, term)
	}
	if err := g.store.SetUint64(keyVoteTerm, now); err != nil {
		return err
	}
	return g.store.Set(keyVoteCandidate, []byte(serverAddr(g.replica)))
}

// endQuarantine lets the replica stand again if its log has reached the floor.
func (g *Group) endQuarantine() error {
	q := g.quarantine
	term, index := g.logEnd()
	if f := q.floor.Load(); f == nil || (position{index, term}).compare(f.end) < 0 {
		return nil
	}
	if err := g.store.SetUint64(keyRecovered, q.rollback); err != nil {
		return err
	}
	q.over.Store(true)
	g.log.Info("the replica has recovered from the rollback", "term", g.raft.CurrentTerm(), "last_index", index)
	return nil
}
