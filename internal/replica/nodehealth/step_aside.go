package nodehealth

import (
	"slices"
	"strings"
	"time"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster/health"
	"github.com/raftsman/raftsman/internal/storage/diskspace"
)

func impaired(c health.Condition) bool { return slices.ContainsFunc(c.Problems, stepsAside) }

func stepsAside(p jobs.Problem) bool { return p.StepsAside }

// Aside reports whether a node has said lately that it sends its clients to the others.
func (m *Monitor) Aside(node int32) bool {
	c, _ := m.conditionOf(node)
	return c.Aside
}

// MayBeOutdated is Outdated, and also true while only the peers reach etcd. A change that this node
// misses then counts at once, and not only after it has been missing for some seconds.
func (m *Monitor) MayBeOutdated() bool {
	hasEtcd := func(c health.Condition) bool { return c.Controller != 0 }
	return m.Outdated() || !m.Store.Connected() && slices.ContainsFunc(m.servingPeers(time.Now()), hasEtcd)
}

// Outdated reports whether this node lacks metadata that a serving peer has.
func (m *Monitor) Outdated() bool {
	c, _ := m.conditionOf(m.Self)
	return has(c, jobs.Outdated)
}

func has(c health.Condition, k *jobs.Kind) bool {
	return slices.ContainsFunc(c.Problems, func(p jobs.Problem) bool { return p.Is(k) })
}

// serves is also true for a full node, which serves consumers.
func serves(c health.Condition) bool {
	full := c.Space != nil && c.Space.Level >= diskspace.Full
	return (!c.NotReady || full) && !c.CutOff && !c.Aside
}

func (m *Monitor) servingPeers(now time.Time) (all []health.Condition) {
	for peer, c := range m.slow.conditions(now) {
		if serves(c) && m.Peers.Alive(peer) {
			all = append(all, c)
		}
	}
	return all
}

// othersSuffice reports whether an impaired node has at least as many fit peers as there are impaired nodes.
// So half of the nodes always serve.
func othersSuffice(peers map[int32]health.Condition, alive func(int32) bool) bool {
	fit, unfit := 0, 1
	for peer, c := range peers {
		if impaired(c) {
			unfit++
		} else if serves(c) && alive(peer) {
			fit++
		}
	}
	return fit >= unfit
}

func (m *Monitor) decideAside(own health.Condition, now time.Time) bool {
	forFault := impaired(own) && othersSuffice(m.slow.conditions(now), m.Peers.Alive)
	m.listing.impaired.Store(forFault)
	aside := forFault || m.listing.blocked.Load()
	if was := m.Aside(m.Self); forFault && !was {
		p := own.Problems[slices.IndexFunc(own.Problems, stepsAside)]
		m.Logger.Warn("this node is stepping aside; sending clients to the other nodes", "do", strings.ReplaceAll(p.Remedy, "$ADVICE", p.Advice), "cause", p.Cause)
	} else if was && !aside {
		m.Logger.Info("this node serves clients again")
	}
	return aside
}

// HasBetterController reports whether this node cannot do the controller's work, while the others may. They
// must all be registered, so that a fault which they share costs only one of them its lease.
func (m *Monitor) HasBetterController() bool {
	unfit := func(node int32) bool {
		c, _ := m.conditionOf(node)
		withoutEtcd := c.Controller == 0
		return withoutEtcd || impaired(c) || has(c, jobs.EtcdWrites)
	}
	if !unfit(m.Self) {
		return false
	}
	others := slices.DeleteFunc(m.Peers.Peers(), func(peer int32) bool { return !m.InContact(peer) })
	return len(others) > 0 && !slices.ContainsFunc(others, func(peer int32) bool {
		_, registered := m.Store.View().Nodes[peer]
		return unfit(peer) || !registered && !m.Outdated() // an outdated view may lack a registration
	})
}
