package replication

import (
	"cmp"
	"slices"
	"time"
)

// NewWindow returns an empty window, for one term of leadership.
func (g *Group) NewWindow() *Window { return newWindow(g, &g.host.windows) }

// roundTripTo is not up for a replica on this node.
func (g *Group) roundTripTo(replica uint64) (roundTrip time.Duration, up bool) {
	node, known := g.host.cfg.Resolver.NodeOf(replica)
	if !known {
		return 0, false
	}
	return g.host.net.RoundTrip(node)
}

// unloadedCommit assumes that the followers' disks are like this node's.
func (g *Group) unloadedCommit() time.Duration {
	roundTrip := ofMajority(g, func(follower uint64) time.Duration {
		if roundTrip, up := g.roundTripTo(follower); up {
			return roundTrip
		}
		return g.host.cfg.PingTimeout
	})
	return roundTrip + commitWrites*g.host.smallWriteTime()
}

func (g *Group) unsent() unsent {
	u := unsent{changed: g.trans.NextSend()}
	last := g.raft.LastIndex()
	lacks := func(follower uint64) uint64 { return last - min(g.trans.Sent(follower), last) }
	u.majority = ofMajority(g, lacks)
	voters, _ := g.members()
	for _, id := range voters {
		if g.followsLog(id) {
			u.all = max(u.all, lacks(id))
		}
	}
	return u
}

// followsLog reports whether a follower takes entries. For one that needs segments, ease decides
// whether producers slow down.
func (g *Group) followsLog(follower uint64) bool {
	f, answered := g.trans.Follower(follower)
	_, up := g.roundTripTo(follower)
	return answered && up && !f.Refuses && !g.isStaging(follower)
}

// ofMajority returns the lowest cost with which the leader reaches a majority of the voters. Its own is zero.
func ofMajority[T cmp.Ordered](g *Group, cost func(follower uint64) T) (lowest T) {
	voters, _ := g.members()
	if len(voters) == 0 {
		return lowest
	}
	costs := make([]T, len(voters))
	for i, id := range voters {
		if id != g.replica {
			costs[i] = cost(id)
		}
	}
	slices.Sort(costs)
	return costs[len(costs)/2]
}
