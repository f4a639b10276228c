package replication

import "context"

// Reelect makes the leader of a term step down and campaign at once, so that a later term begins. That
// works with one replica too. It does not wait and may have no effect, so repeat it while the term lasts.
func (g *Group) Reelect(term uint64) {
	g.alter(func() {
		if s := g.Status(); !s.Leading || s.Term != term || !g.leaving.CompareAndSwap(false, true) {
			return
		}
		defer g.leaving.Store(false)
		ctx, cancel := context.WithTimeout(g.host.ctx, holdPatience)
		defer cancel()
		if g.cfg.Hold != nil {
			defer g.cfg.Hold(ctx)()
		}
		if g.raft.CurrentTerm() == term && g.becomeFollower(term+1) == nil {
			g.stand(0)
		}
	})
}
