package partition

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/raftsman/raftsman/internal/record"
	"github.com/raftsman/raftsman/internal/storage/seglog"
)

// Compaction is one that the leader has decided. It may have been carried out
// here already.
type Compaction struct {
	Seq          int64 `json:"seq"`
	UpTo         int64 `json:"up_to"`
	Time         int64 `json:"time"`           // ms, of the entry
	Horizon      int64 `json:"delete_horizon"` // ms: when the tombstones that it meets first may go
	SegmentBytes int64 `json:"segment_bytes"`
	// Cutoff is the latest delete horizon of the tombstones that go, in ms; 0 means Time.
	Cutoff int64 `json:"cutoff,omitempty"`
}

// maxCompactions bounds what a replica that does not get on has to carry out. The
// oldest are left out then: the next does as much, in other steps.
const maxCompactions = 100

// compactions are part of the replicated state.
type compactions struct {
	seq  int64
	list []Compaction
}

// pending returns what a log does not know of yet that has carried out all up to done.
func (c *compactions) pending(done int64) []Compaction {
	for len(c.list) > 0 && c.list[0].Seq <= done {
		c.list = c.list[1:]
	}
	return append([]Compaction(nil), c.list...)
}

func (p *Partition) notifyCompactor() {
	if p.cfg.OnCompaction != nil && len(p.state.compactions.list) > 0 {
		p.cfg.OnCompaction()
	}
}

// A Compactor carries out, on this node, the compactions that a partition's leader has decided.
type Compactor struct {
	p       *Partition
	stuck   atomic.Bool          // the last Compact failed
	durable atomic.Int64         // the last compaction that a durable manifest includes
	holds   map[string]time.Time // expiry by token; guarded by p.applyMu
}

// CompactLimits are what a compaction may take.
type CompactLimits struct {
	Memory int64                                      // bytes, for keys
	Wait   func(ctx context.Context, bytes int) error // before that is read or written; nil: nobody is
}

// Compact carries out the oldest compaction that was decided and not carried out
// yet; ok is false if there is none. It may be called again after an error, and
// goes on where it was. One call at a time.
func (c *Compactor) Compact(ctx context.Context, limits CompactLimits) (stats seglog.CompactStats, ok bool, err error) {
	log, _, pending, err := c.backlog()
	if errors.Is(err, ErrClosed) {
		return stats, false, nil
	}
	if err != nil {
		return stats, false, err
	}
	if len(pending) == 0 {
		return stats, false, nil
	}
	next := pending[0]
	wait := func(ctx context.Context, bytes int) error {
		c.p.freeSoon(log) // what was replaced by now
		if limits.Wait == nil {
			return context.Cause(ctx)
		}
		return limits.Wait(ctx, bytes)
	}
	aborted, err := c.p.abortedBetween(log, 0, next.UpTo)
	if errors.Is(err, seglog.ErrClosed) {
		return stats, false, nil
	} else if err != nil {
		c.stuck.Store(true)
		return stats, true, err
	}
	stats, err = log.Compact(ctx, seglog.CompactRequest{
		Aborted: record.NewAbortedSet(aborted),
		Seq:     next.Seq, UpTo: next.UpTo, SegmentBytes: next.SegmentBytes, Now: cmp.Or(next.Cutoff, next.Time), Horizon: next.Horizon,
		Memory: limits.Memory, Wait: wait,
	})
	if errors.Is(err, seglog.ErrClosed) {
		return stats, false, nil // it goes on when the replica is open again
	}
	c.stuck.Store(err != nil && ctx.Err() == nil)
	c.p.freeSoon(log)
	return stats, true, err
}

// undone is the log, with the compactions that were decided and not carried out in it
// yet. Restore may put another log in its place at any time, which has carried out fewer.
func (c *Compactor) backlog() (log *seglog.Log, st seglog.State, pending []Compaction, err error) {
	c.p.applyMu.Lock()
	defer c.p.applyMu.Unlock()
	if log, err = c.p.storedLocked(); err != nil {
		return nil, st, nil, err
	}
	st = log.State()
	return log, st, c.p.state.compactions.pending(st.Compacted.Seq), nil
}

// freeSoon has a manifest written soon if there are files that only the last one
// still names: they go with the next.
func (p *Partition) freeSoon(log *seglog.Log) {
	if g := p.group.opened(); g != nil && log.Obsolete() > 0 {
		g.WantSnapshot()
	}
}

// DirtyBytes is how much there is in sealed segments that was never compacted; 0 if
// the topic is not compacted.
func (c *Compactor) DirtyBytes() (bytes int64) {
	if !c.p.currentSettings().CleanupCompact {
		return 0
	}
	log, err := c.p.stored()
	if err != nil {
		return 0
	}
	st := log.State()
	for i, seg := range st.Segments {
		if sealed := st.Sealed || i < len(st.Segments)-1; sealed && seg.LastOffset >= st.Compacted.UpTo {
			bytes += seg.Bytes
		}
	}
	return bytes
}
