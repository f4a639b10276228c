package partition

import (
	"github.com/raftsman/raftsman/internal/limits/budget"
	"github.com/raftsman/raftsman/internal/model/featurelevel"
	"github.com/raftsman/raftsman/internal/model/share"
)

// noRedriveGrowth leaves room in a raft group for new share groups and for deliveries.
const noRedriveGrowth = 8 << 20

func (s Shares) admitRedrive(c share.Change) error {
	state, o, leading := s.State()
	switch {
	case !leading:
		return ErrNotLeader
	case s.p.cfg.level() < featurelevel.Queues:
		return ErrNotTaken
	}
	g := state.Group(c.Group)
	next, err := g.Redriven(c, o.Start)
	switch {
	case err != nil || next.Size() <= g.Size():
		return err
	case s.p.group.shareBytes.Load() >= noRedriveGrowth:
		return errShareState
	}
	return s.p.cfg.Shares.Admit(next.Size()-g.Size(), budget.Creation)
}
