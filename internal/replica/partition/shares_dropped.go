package partition

import (
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/share"
)

// noDroppedGrowth leaves room in a raft group for the redrive of the dropped jobs.
const noDroppedGrowth = 6 << 20

// KeepsDropped reports whether groups remember their dropped jobs for a redrive.
func (s Shares) KeepsDropped() bool { return s.p.cfg.level() >= featurelevel.DroppedJobs }

// droppedLimit returns share.Change.Keep for a group's next drop. Memory differs between nodes, so the leader decides.
func (s Shares) droppedLimit(group string) int {
	state, _, _ := s.State()
	have := 0
	if g := state.Group(group); g != nil {
		have = g.Dropped.Len()
	}
	limit := share.MaxDropped
	switch used := s.p.group.shareBytes.Load(); {
	case used >= noNewShareGroups || s.Scarce(): // as after a merge of shards; deliveries come first
		limit = have / 2
	case used >= noDroppedGrowth || s.p.cfg.Shares.Tight():
		limit = have
	}
	return min(max(limit, share.MinDropped), share.MaxDropped)
}

// fitCopy leaves out of a reset what the feature level or the memory does not allow.
func (s Shares) fitCopy(c share.Change) share.Change {
	if !s.KeepsDropped() {
		c.Dropped = share.Dropped{}
	}
	if s.hasRoomFor(c) {
		return c
	}
	c.Dropped = c.Dropped.Folded(share.MinDropped)
	if s.hasRoomFor(c) {
		return c
	}
	// Finished records are delivered again, whereas a refusal would lose the start too.
	c.Ranges = nil
	c.Redrives.Marks = nil
	c.Copy = !c.Dropped.IsZero()
	return c
}
