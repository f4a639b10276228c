package group

import "slices"

// report is what a member says that it owns. The zero value says nothing.
type report struct {
	given bool
	owned partitionSet
}

// mayOwn reports whether the member may still use one of the partitions.
func (r report) mayOwn(s partitionSet) bool {
	return len(s) > 0 && (!r.given || slices.ContainsFunc(s, r.owned.has))
}

// reconcile takes a member one step towards its target. The member first releases what it loses,
// and only then gets the group's epoch, with those of its new partitions that are free.
func (g *group) reconcile(x *consumer, r report) {
	c := g.consumers
	if x.progress == reconciled && x.epoch == g.generation {
		return
	}
	kept, lost := x.assigned.split(x.target.has)
	switch {
	case r.mayOwn(x.revoking):
		// One revocation at a time: the next report must refer to this one.
	case r.mayOwn(lost):
		c.step(x, x.epoch, unrevoked)
		c.hold(x, kept, lost)
	default:
		c.hold(x, kept, nil)
		granted, awaited := x.target.split(func(p partitionID) bool { return kept.has(p) || c.free(p) })
		if len(awaited) > 0 {
			c.step(x, g.generation, unreleased)
		} else {
			c.step(x, g.generation, reconciled)
		}
		c.hold(x, granted, nil)
	}
}

// step sets a member's epoch and progress.
func (c *consumerGroup) step(x *consumer, epoch int32, p progress) {
	if x.epoch != epoch || x.progress != p {
		x.epoch, x.progress = epoch, p
		c.changed(x, currentRecord)
	}
}

// consumerState is the state that follows from the members'.
func (g *group) consumerState() state {
	if len(g.consumers.members) == 0 {
		return empty
	}
	for _, x := range g.consumers.members {
		if x.epoch != g.generation || x.progress != reconciled {
			return reconciling
		}
	}
	return stable
}

// enterConsumerState also times rebalances.
func (m *Machine) enterConsumerState(g *group, s state) {
	switch {
	case s == reconciling && g.state != reconciling:
		g.began = m.now
	case s == stable && g.state == reconciling:
		m.fx.Rebalanced = append(m.fx.Rebalanced, m.now.Sub(g.began))
	}
	g.enter(s)
}
