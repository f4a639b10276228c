package replication

import (
	"errors"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/raftsman/raftsman/internal/raftnet"
	"github.com/raftsman/raftsman/internal/storage/vfs"
	"github.com/raftsman/raftsman/internal/storage/wal"
)

// groupLog is the log that raft sees: the store's, and the end of the newest
// snapshot.
//
// It says that it is not monotonic. Raft removes all of a monotonic store's
// entries when it installs a snapshot, those behind the snapshot too, and goes on
// to believe that they are there: it rejects every append that follows the
// snapshot, and when it stands for election it claims entries that it has not.
// Otherwise raft leaves entries behind the snapshot alone, and those before it for
// later. Those that are not of the snapshot's history are removed when it becomes
// durable (recordedSink), so that there is never a gap.
type groupLog struct {
	raft.LogStore
	group *Group
}

// snapshotEnd is the last entry that the newest durable snapshot covers.
type snapshotEnd struct{ at atomic.Pointer[position] }

// position is an entry's.
type position struct{ index, term uint64 }

func (e *snapshotEnd) set(index, term uint64) { e.at.Store(&position{index, term}) }

// get returns zeros when there is no snapshot.
func (e *snapshotEnd) get() position {
	if at := e.at.Load(); at != nil {
		return *at
	}
	return position{}
}

// IsMonotonic implements raft.MonotonicLogStore.
func (groupLog) IsMonotonic() bool { return false }

// GetLog also knows the term of the entry before the first one, if that is where
// the snapshot ends: a leader's append may follow it. It does not know what the entry
// holds. To a leader it is gone, as it may be about to send it: it has read the one
// before, and the log was released since.
func (l groupLog) GetLog(index uint64, out *raft.Log) error {
	err := l.LogStore.GetLog(index, out)
	if err == nil {
		return nil // the usual case; what follows allocates
	}
	if damage := (*wal.DamageError)(nil); errors.As(err, &damage) || vfs.Unreadable(err) {
		return l.group.unreadable(index, err)
	}
	if !errors.Is(err, raft.ErrLogNotFound) {
		return err
	}
	end := l.group.end.get()
	if index == 0 || index != end.index || l.group.ahead.leads() {
		return err
	}
	first, ferr := l.FirstIndex()
	if ferr != nil {
		return ferr
	}
	if first != 0 && first != index+1 {
		return err
	}
	*out = raft.Log{Index: index, Term: end.term, Type: raftnet.TermOnly}
	return nil
}

// unreadable releases the log up to an entry that can't be read: a follower that needs it
// is sent a snapshot. If none covers it yet, one is taken soon.
func (g *Group) unreadable(index uint64, err error) error {
	if index > g.end.get().index {
		g.WantSnapshot()
		return err
	}
	g.log.Warn("an old entry can't be read; followers that need it get a snapshot", "err", err)
	if err := g.store.DeleteRange(1, index); err != nil {
		return err
	}
	return raft.ErrLogNotFound
}

// releaseUnreadable frees the log file of an entry that can't be copied forward.
func (h *Host) releaseUnreadable(replica, index uint64, err error) {
	h.spawn(func() {
		if g, open := h.Group(replica); open {
			_ = g.unreadable(index, err) // the log calls again while the entry is there
		}
	})
}

// DeleteRange implements raft.LogStore. Raft compacts by the indexes that it
// remembers, of entries that may be gone.
func (l groupLog) DeleteRange(low, high uint64) error {
	first, err := l.FirstIndex()
	if err != nil || first == 0 || high < first {
		return err
	}
	if err := l.group.stable.flush(); err != nil {
		return err
	}
	last, err := l.LastIndex()
	if err != nil {
		return err
	}
	if high >= last {
		l.group.owe(nil, 0)
	}
	if shared, ok := l.LogStore.(sharedStore); ok && low > l.group.end.get().index && high >= last {
		return shared.Truncate(low, high) // no snapshot covers them, so an append follows that needs room
	}
	return l.LogStore.DeleteRange(max(low, first), high)
}

// screen looks at what a leader sends before raft does. It answers a snapshot
// that brings nothing new, and cuts from an append what the newest snapshot of
// this replica covers: raft would reject it, since it looks for the entry before
// in the log alone, and the leader would go back to a snapshot for ever.
// It also vouches for candidates (outdated.go).
func (g *Group) screen(cmd any) (answer any) {
	switch r := cmd.(type) {
	case *raft.RequestVoteRequest:
		g.vouch(&r.RPCHeader, position{r.LastLogIndex, r.LastLogTerm})
	case *raft.RequestPreVoteRequest:
		g.vouch(&r.RPCHeader, position{r.LastLogIndex, r.LastLogTerm})
	case *raft.AppendEntriesRequest:
		if g.skipCovered(r); g.lacksSpace(r) {
			return raftnet.ErrBusy
		}
	case *raft.InstallSnapshotRequest:
		if r.Term >= g.raft.CurrentTerm() && g.holds(r.LastLogIndex, r.LastLogTerm) {
			return &raft.InstallSnapshotResponse{RPCHeader: g.header(), Term: r.Term, Success: true}
		}
	}
	return nil
}

// holds says whether the log up to a committed entry is here.
func (g *Group) holds(index, term uint64) bool {
	if index <= g.end.get().index {
		return true
	}
	var l raft.Log
	return g.store.GetLog(index, &l) == nil && l.Term == term
}

// errCovered refuses an append that passed skipCovered before a newer snapshot was installed.
// Its entries would leave a gap in the log.
var errCovered = errors.New("a snapshot already covers the entries")

// skipCovered lets an append begin where the snapshot ends, if it begins before
// that. What it skips is committed, and thus the same in the log of any leader
// whose term raft accepts. Raft is then given no previous entry to check: if the snapshot
// has replaced its last entry, it would compare with the term of that one.
func (g *Group) skipCovered(r *raft.AppendEntriesRequest) {
	end := g.end.get()
	if r.PrevLogEntry >= end.index && (position{r.PrevLogEntry, r.PrevLogTerm}) != end {
		return
	}
	skip := 0
	for skip < len(r.Entries) && r.Entries[skip].Index <= end.index {
		skip++
	}
	r.Entries = r.Entries[skip:]
	r.PrevLogEntry, r.PrevLogTerm = 0, 0
}

// dropForeign removes the entries up to the end of a snapshot unless they are of
// its history.
func dropForeign(log raft.LogStore, end position) error {
	first, err := log.FirstIndex()
	if err != nil || first == 0 || first > end.index {
		return err
	}
	last, err := log.LastIndex()
	if err != nil {
		return err
	}
	if last >= end.index {
		var l raft.Log
		if err := log.GetLog(end.index, &l); err != nil || l.Term == end.term {
			return err
		}
	}
	return log.DeleteRange(first, min(last, end.index))
}
