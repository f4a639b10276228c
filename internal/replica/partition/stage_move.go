package partition

import (
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/storage/diskspace"
)

// Transfer describes the snapshot transfer that a replica is receiving.
type Transfer struct {
	// Staged is how many bytes it has put on the disk, beside the live segments.
	Staged int64
	// Paused is for how long it has been waiting for room, or 0.
	Paused time.Duration
}

// transferState is what others may read of a stager without its lock.
type transferState struct {
	staged      atomic.Int64
	pausedSince atomic.Pointer[time.Time]
}

func (t *transferState) get() Transfer {
	now := Transfer{Staged: t.staged.Load()}
	if since := t.pausedSince.Load(); since != nil {
		now.Paused = time.Since(*since)
	}
	return now
}

// Transfer implements Machine.
func (s *Solo) Transfer() Transfer { return s.stager.state.get() }

// Transfer implements Machine.
func (s *Shard) Transfer() Transfer { return s.stager.state.get() }

// arriving reports whether a move is adding the replica, which does not vote yet.
func (g *group) arriving() bool {
	opened := g.opened()
	return opened != nil && opened.Arriving()
}

// yields reports whether a transfer must leave room for producers. That of a voter need not, because a majority
// may depend on it. Nor does a pause help once most of a new replica is installed.
func (s *stager) yields(missing, installed int64) bool {
	return missing > max(installed, 2*diskspace.TinyReplica) && s.arriving()
}

// admitMove returns an ENOSPC if a transfer that yields must pause. bytes are those that are not promised yet.
func (s *stager) admitMove(bytes int64) error {
	err := s.cfg.Segments.Writer.Ledger().AdmitMove(bytes)
	if err != nil {
		s.state.pausedSince.CompareAndSwap(nil, new(time.Now()))
	}
	return err
}
