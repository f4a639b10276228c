package partition

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/record"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// Space describes the disks of a partition's replicas. The zero value means that all have room.
type Space struct {
	// Scarce: some replica's disk is filling up. Tiered partitions make room before it refuses records.
	Scarce bool
	// Low: some replica's disk is nearly full.
	Low bool
	// NoMajority: the in-sync replicas with room are no majority. More records would fill the others' disks
	// completely, and then not even retention could be committed.
	NoMajority bool
	// Exhausted: what is left of this node's disk, or of too many others, is needed for freeing space.
	Exhausted bool
}

var (
	errNoMajorityWithSpace = fmt.Errorf("%w: the disks of too many replicas are nearly full or unavailable; raftsman cluster health says how to free space", ErrStorage)
	// errExhausted is an ErrBusy, which tells a coordinator that nothing was stored.
	errExhausted = fmt.Errorf("%w: the disks are full", ErrBusy)
)

func (p *Partition) space() Space {
	if p.cfg.Space == nil {
		return Space{}
	}
	return p.cfg.Space(p.group.opened())
}

// overdraft is how many bytes of Write.Membership a partition takes while space is exhausted.
const overdraft = 32 << 10

// admit refuses a write that would use up the space for recovery. Writes without records and the coordinators'
// tombstones always pass: what exists bounds their number, and they are needed to free space.
func (s Space) admit(w *Write, overdrawn *atomic.Int64) error {
	switch fromCoordinator := w.Term != 0; {
	case len(w.Batch) == 0:
	case !fromCoordinator && s.NoMajority:
		return errNoMajorityWithSpace
	case !fromCoordinator:
	case !s.Exhausted:
		overdrawn.Store(0)
	case w.Membership && overdrawn.Load()+int64(len(w.Batch)) <= overdraft:
		overdrawn.Add(int64(len(w.Batch)))
	case !onlyTombstones(w.Batch):
		return errExhausted
	}
	return nil
}

func onlyTombstones(b record.Batch) bool {
	only := true
	err := record.Records(b, func(_, _ int64, _, value []byte) bool {
		only = value == nil
		return only
	})
	return only && err == nil
}

// Each compaction rewrites the whole partition, and space can stay low for weeks. So an active segment with less
// than 1/earlySealShare of the partition's bytes is sealed only at the age of earlySealAge.
const (
	earlySealShare = 8
	earlySealAge   = time.Minute
)

// sealsEarly reports whether the active segment of an internal topic, which has the given age, must be sealed
// so that compaction reaches it: space is low, or it was written with a larger segment size.
func (s Space) sealsEarly(log *seglog.Log, settings Settings, age time.Duration) bool {
	if !settings.Internal {
		return false
	}
	st := log.State()
	last := len(st.Segments) - 1
	switch {
	case last < 0:
		return false
	case st.Segments[last].Bytes > settings.SegmentBytes:
		return true
	case last > 0 && st.Segments[last-1].LastOffset >= st.Compacted.UpTo:
		return false // compaction is behind, and more files would only take more space
	}
	return s.Low && (age >= earlySealAge || st.Segments[last].Bytes*earlySealShare >= bytesOf(st))
}

// RemoveExpired removes segments below the log start at once, for a disk that may have no room for a
// snapshot. A full follower cannot store the entry that raises its log start, so leaderStart is where
// the leader's segments begin, or 0.
func (s Storage) RemoveExpired(leaderStart int64) error {
	return s.removeExpired(s.Life(), leaderStart)
}

func (s Storage) removeExpired(life, leaderStart int64) error {
	s.p.mu.Lock() // not applyMu: an apply may be waiting for space
	log := s.p.log
	s.p.mu.Unlock()
	if log == nil || s.p.left() || s.p.cfg.level() < featurelevel.Merges {
		return nil
	}
	if s.p.cfg.level() >= featurelevel.Evidence {
		return log.RemoveAllExpired(life, max(log.Start(), leaderStart))
	}
	return log.RemoveExpired(life, max(log.Start(), leaderStart))
}
