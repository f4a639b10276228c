package leadership

import (
	"slices"
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
)

// candidacy is what is known of the replicas of a partition that this node leads.
type candidacy struct {
	self     uint64
	order    []uint64 // of the assignment: the preferred leader first
	voters   []uint64 // of the group
	shedding bool     // any other leader is better
	settled  bool     // no leadership moves for order's sake now

	// fit says that a replica is in sync, and its node takes leaderships; since
	// when without a break is what steady compares.
	fit   func(replica uint64) bool
	since func(replica uint64) time.Time
	now   time.Time
	// returnDelay is what remains of LeaderReturnDelay for a replica's node, or 0. Until it ends,
	// clients may still use the connections or the address that the node had before its restart.
	returnDelay func(replica uint64) time.Duration
	// defeated says whether a replica's node was to lead lately and was not elected, and
	// whether it is too early to try it again.
	defeated func(replica uint64) (lately, early bool)
}

// steady is how long a node must have been fit before leaderships return to it.
const steady = 5 * time.Second

// target returns the replica that shall lead instead of this node's, 0 for
// none: the first in order that is fit, and has been for a while. One that is on
// its way there is waited for, rather than to move twice. Shedding takes any
// that is fit, at once, and voters beside the assignment's too.
func (c *candidacy) target() uint64 {
	if c.shedding {
		return c.fallback()
	}
	if c.settled {
		return 0
	}
	for _, r := range c.order {
		switch {
		case r == c.self:
			return 0
		case !slices.Contains(c.voters, r) || !c.fit(r):
		case c.now.Sub(c.since(r)) < steady || c.returnDelay(r) > 0:
			return 0
		default:
			return r
		}
	}
	return 0
}

// fallback is any other leader, preferably one whose node was not restarted recently, or else the one
// that was restarted first. One that was not elected lately comes last.
func (c *candidacy) fallback() (to uint64) {
	least := 4
	for _, r := range slices.Concat(c.order, c.voters) {
		if r == c.self || !slices.Contains(c.voters, r) || !c.fit(r) {
			continue
		}
		doubts := 0
		switch lately, early := c.defeated(r); {
		case early:
			doubts = 3
		case lately:
			doubts = 2
		case c.returnDelay(r) > 0:
			doubts = 1
		}
		if doubts < least || doubts == least && c.returnDelay(r) < c.returnDelay(to) {
			to, least = r, doubts
		}
	}
	return to
}

// takesLeaderships says whether a node is to be given leaderships: it is
// registered and ready, no operator wants it empty, and it answers. While etcd is
// away its last word counts.
func (h *Balancer) takesLeaderships(v *cluster.View, node int32) bool {
	if node == h.Self || !h.Peers.Alive(node) || h.Peers.State(node) != cluster.StateReady {
		return false
	}
	if _, wished := v.Wishes[node]; wished {
		return false
	}
	registered, ok := v.Nodes[node]
	if !h.Store.Connected() {
		return !ok || registered.State == cluster.StateReady
	}
	return ok && registered.State == cluster.StateReady
}
