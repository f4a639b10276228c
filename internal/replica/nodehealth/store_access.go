package nodehealth

import (
	"slices"

	"github.com/raftsman/raftsman/internal/cluster/health"
)

// measureStoreAccess has the store probed while this node's requests fail, or a peer lacks the store.
func (m *Monitor) measureStoreAccess(own []health.StoreProblem) health.StoreAccess {
	return m.ProbeStore(len(own) > 0 || slices.ContainsFunc(m.Peers.Peers(), m.LacksStore))
}

// LacksStore reports whether a node has said lately that it cannot use tiered storage.
func (m *Monitor) LacksStore(node int32) bool {
	c, _ := m.conditionOf(node)
	return c.StoreAccess == health.StoreLacking
}

// HasStore reports whether a node has just proved that it can. Nodes prove that only while one lacks it.
func (m *Monitor) HasStore(node int32) bool {
	c, _ := m.conditionOf(node)
	return c.StoreAccess == health.StoreConfirmed
}
