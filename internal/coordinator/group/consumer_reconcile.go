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

// isUpToDate reports whether a member has the group's epoch and its whole target.
func (g *consumerGroup) isUpToDate(x *consumer) bool {
	return x.epoch == g.generation && x.progress == reconciled
}

// reconcile takes a member one step towards its target. The member first releases what it loses,
// and only then gets the group's epoch, with those of its new partitions that are free.
func (g *consumerGroup) reconcile(x *consumer, r report) {
	if g.isUpToDate(x) {
		return
	}
	kept, lost := x.assigned.split(x.target.has)
	switch {
	case r.mayOwn(x.revoking):
		// One revocation at a time: the next report must refer to this one.
	case r.mayOwn(lost):
		g.setProgress(x, x.epoch, unrevoked)
		g.setPartitions(x, kept, lost)
	default:
		g.setPartitions(x, kept, nil)
		granted, awaited := x.target.split(func(p partitionID) bool { return kept.has(p) || g.isFree(p) })
		if len(awaited) > 0 {
			g.setProgress(x, g.generation, unreleased)
		} else {
			g.setProgress(x, g.generation, reconciled)
		}
		g.setPartitions(x, granted, nil)
	}
}
