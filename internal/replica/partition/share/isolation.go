package share

import "slices"

const (
	// maxSuspects bounds a record's company in its last delivery but one. Few then need a last delivery, which is slow.
	maxSuspects = 16
	// overdueLocks is for how many lock durations a silent member may still be working on an expired record.
	overdueLocks = 4
)

// last reports whether a record's delivery with that number must be alone in its member.
func (s Settings) last(delivery int) bool { return delivery >= max(int(s.DeliveryLimit), 3) }

// suspect returns how many offsets of r may be delivered together, or 0 for no limit. From half the
// delivery limit on they shrink, down to one, so that a poison record does not exhaust its neighbours.
func (s Settings) suspect(r Range) int64 {
	threshold := max(2, (s.DeliveryLimit+1)/2)
	if r.Deliveries < threshold {
		return 0
	}
	switch n := max((r.End-r.First)>>(r.Deliveries-threshold+1), 1); {
	case s.last(int(r.Deliveries) + 1):
		return 1
	case s.last(int(r.Deliveries) + 2):
		return min(n, maxSuspects)
	default:
		return n
	}
}

// LastIsNext reports whether the first available record needs a Request that is Isolated.
func (l *Locks) LastIsNext(g *Group, s Settings) bool {
	return s.last(int(l.free(g, g.Start).Deliveries) + 1)
}

// HoldsLast reports whether a member holds a record for its last delivery.
func (l *Locks) HoldsLast(s Settings, member string) bool {
	return slices.ContainsFunc(l.held, func(k lock) bool { return k.heldBy(member) && s.last(int(k.deliveries)) })
}

// Busy reports whether a last delivery to a member must wait. It does not wait for renewed records that
// have deliveries left, because the member would get nothing else for as long as those take.
func (l *Locks) Busy(s Settings, member string) bool {
	_, overdue := l.overdue[member]
	return overdue || slices.ContainsFunc(l.held, func(k lock) bool {
		return k.heldBy(member) && (k.phase != renewed || s.last(int(k.deliveries)))
	})
}
