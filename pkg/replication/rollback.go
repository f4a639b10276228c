package replication

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/storage/lineage"
)

// This file connects a host to its disk history (internal/storage/lineage). quarantine.go has
// what a replica does after a rollback.

// DiskClaim is the newest state of a host's disk that a witness has seen.
type DiskClaim = lineage.Claim

// ErrRolledBack is what Group.Halted returns for a group that was open when its host found
// that the disk is an older copy. The group recovers when it is opened again.
var ErrRolledBack = errors.New("the disk was rolled back")

// historyInterval is how often the disk history is saved while it changes.
const historyInterval = time.Second

// DetectRollbacks makes the host announce the state of its disk to its peers, which then
// notice if the disk is replaced by an older copy. Call it after AwaitWitnesses, and only
// when all peers run a version that has this method. A failed call is retried in the
// background.
func (h *Host) DetectRollbacks() error {
	h.history.Announce()
	return h.history.Save()
}

// AwaitWitnesses returns when every peer that can be reached has said what it knows about
// this disk. Call it between Start and the first OpenGroup.
func (h *Host) AwaitWitnesses(ctx context.Context) { h.net.AwaitFirstDials(ctx) }

// DiskClaim returns the present state of the disk, for a witness that is not a peer.
func (h *Host) DiskClaim() (DiskClaim, bool) {
	m, ok := h.history.Mark()
	return DiskClaim{Incarnation: h.cfg.Incarnation, Mark: m}, ok
}

// CheckDisk compares the disk with what a witness has seen of it. If the disk is older, all
// open groups halt with ErrRolledBack before CheckDisk returns.
func (h *Host) CheckDisk(witness string, claims []DiskClaim) {
	if _, lost := h.history.Lost(claims); !lost {
		return
	}
	h.opening.Lock()
	defer h.opening.Unlock()
	mark, lost := h.history.Lost(claims)
	if !lost {
		return
	}
	h.cfg.Logger.Error("the data directory was rolled back; its replicas recover from their peers before they vote",
		"dir", h.cfg.Dir, "witness", witness, "run", mark.Run, "position", mark.Position)
	var wg sync.WaitGroup
	groups := h.Groups()
	for _, g := range groups {
		wg.Go(g.haltRolledBack)
	}
	wg.Wait()
	h.history.RollBack(mark)
	if err := h.history.Save(); err != nil {
		h.cfg.Logger.Warn("the rollback is not recorded on disk yet", "err", err)
	}
	for _, g := range groups {
		if g.cfg.OnHalt != nil {
			g.cfg.OnHalt()
		}
	}
}

// Rollback identifies the last rollback of the disk, 0 if none was detected. bounded
// reports whether BoundRollback has been called for it.
func (h *Host) Rollback() (id uint64, bounded bool) {
	id, firstNew := h.history.Rollback()
	return id, firstNew != 0
}

// BoundRollback says that replica ids from firstNew on were assigned after a rollback, and
// that all open groups have their current Target. Until then every replica counts as
// rolled back, including one of which the disk has no trace.
func (h *Host) BoundRollback(id, firstNew uint64) { h.history.SetFirstNew(id, firstNew) }

// AcceptLoss lets groups recover from a rollback although a majority of their voters was
// rolled back too. They resume from the longest log, which may lack committed entries.
func (h *Host) AcceptLoss(rollback uint64) { h.inquirer.accepted.Store(rollback) }

// haltRolledBack closes a group that was running on a rolled-back disk.
func (g *Group) haltRolledBack() {
	g.halted.CompareAndSwap(nil, &ErrRolledBack)
	term, led := g.raft.CurrentTerm(), g.raft.State() == raft.Leader
	committed := max(g.commitIndex(), g.end.get().index)
	if led {
		_ = g.becomeFollower(term + 1) // answers the entries in flight; Close ends the leadership in any case
	}
	err := g.Close()
	if led && err == nil {
		err = g.host.dropUncommitted(g.replica, committed, term)
	}
	if err != nil {
		g.log.Warn("a rolled-back replica was not closed cleanly", "err", err)
	}
	if g.cfg.OnStatus != nil {
		g.cfg.OnStatus(Status{Term: term})
	}
}

// dropUncommitted removes a former leader's uncommitted entries of its own term. A machine
// that was reverted with its memory continues a term in which it has written other entries
// at the same indexes, and raft would take both for the same.
func (h *Host) dropUncommitted(replica, committed, term uint64) (err error) {
	if err := h.reserve(replica); err != nil {
		return err
	}
	defer h.remove(replica)
	st, err := h.openStore(replica)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	last, err := st.LastIndex()
	if err != nil {
		return err
	}
	keep := last
	for l := new(raft.Log); keep > committed && st.GetLog(keep, l) == nil && l.Term == term; {
		keep--
	}
	if keep == last {
		return nil
	}
	return st.DeleteRange(keep+1, last)
}

// saveHistory keeps the disk history current until ctx ends.
func (h *Host) saveHistory(ctx context.Context) {
	tick := time.NewTicker(historyInterval)
	defer tick.Stop()
	for failing := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		err := h.history.Save()
		if err != nil && !failing {
			h.cfg.Logger.Warn("the disk history can't be saved; a rollback may go unnoticed until it can", "err", err)
		}
		jobs.StateFile.Note(h.cfg.Board, h, err)
		failing = err != nil
	}
}
