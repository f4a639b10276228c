package replication

import (
	"context"
	"time"

	"github.com/raftsman/raftsman/internal/base/pace"
)

const (
	// expirySteps is the least number of steps within Config.WALMaxAge.
	expirySteps = 64
	// leastExpiries is how many state machines may always take a snapshot in one step. They share
	// their syncs, so smaller steps would cost more.
	leastExpiries = 32
)

// expireLoop enforces Config.WALMaxAge until ctx ends.
func (h *Host) expireLoop(ctx context.Context) {
	every := min(max(h.cfg.WALMaxAge/expirySteps, time.Millisecond), time.Second)
	for late := false; pace.Sleep(ctx, every) == nil; {
		h.expire(every)
		o := h.WALOverdue()
		if o.By > 0 && !late {
			h.cfg.Logger.Warn("the write-ahead log holds records beyond its age limit", "do", "see raftsman cluster health",
				"limit", h.cfg.WALMaxAge, "waiting_replicas", len(o.Waiting), "closed_replicas", len(o.Closed))
		}
		late = o.By > 0
	}
}

// expire releases the old entries that snapshots cover. It requests the missing snapshots, spread
// over the steps that are left, and does not wait for them.
func (h *Host) expire(every time.Duration) {
	expired, within := h.wal.Expire()
	var uncovered []*Group
	for _, e := range expired {
		if g, open := h.Group(e.Group); open && g.releaseCovered(e.UpTo) {
			uncovered = append(uncovered, g)
		}
	}
	steps := int(max(within/every, 1))
	budget := max(leastExpiries, (len(uncovered)+weightOf(uncovered))/steps)
	for i, g := range uncovered {
		if budget <= 0 {
			return
		}
		budget -= 1 + weightOf(uncovered[i:i+1])
		g.expiring = g.applied.Load()
		g.wantSnapshotNext()
		h.hastenSnapshots()
	}
}

// releaseCovered releases the entries up to an index, as far as the newest durable snapshot covers
// them. It reports whether to request a snapshot that would cover more.
func (g *Group) releaseCovered(upTo uint64) (needsSnapshot bool) {
	if !g.snapshots.mu.TryLock() { // an install compares the log with the new snapshot
		return false
	}
	defer g.snapshots.mu.Unlock()
	covered := g.end.get().index
	if g.store.DeleteRange(1, min(upTo, covered)) != nil {
		return false // the log is closed, or has reported its failure
	}
	requested := g.expiring > covered && g.wanted.unfinished()
	return covered < min(upTo, g.applied.Load()) && !requested && g.Stopped() == nil
}

// WALOverdue describes how the write-ahead log exceeds Config.WALMaxAge. It is zero if the log does not.
type WALOverdue struct {
	// By is how much older than the limit its oldest data may be.
	By time.Duration
	// Waiting are the open replicas whose old entries no snapshot covers, as without a quorum.
	Waiting []uint64
	// Closed are the replicas with old entries that are not open.
	Closed []uint64
	// Stalled means that the log is late in erasing released entries, as on a full disk.
	Stalled bool
}

// WALOverdue reports whether Config.WALMaxAge is exceeded, and why.
func (h *Host) WALOverdue() WALOverdue {
	if h.wal == nil {
		return WALOverdue{}
	}
	late := h.wal.Overdue()
	o := WALOverdue{By: late.By, Stalled: late.Stalled}
	for _, replica := range late.Held {
		if _, open := h.Group(replica); open {
			o.Waiting = append(o.Waiting, replica)
		} else {
			o.Closed = append(o.Closed, replica)
		}
	}
	return o
}
