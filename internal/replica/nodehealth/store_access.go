package nodehealth

import (
	"slices"

	"github.com/raftsman/raftsman/internal/base/jobs"
	"github.com/raftsman/raftsman/internal/cluster/health"
)

// storeFailures are the problems that put a node's access to the store in doubt.
var storeFailures = []*jobs.Kind{
	jobs.StoreLost, jobs.StoreRead, jobs.StoreUpload, jobs.StoreDelete, jobs.StoreEvict,
	jobs.StoreHanging, jobs.StoreUnreachable, jobs.StoreLimited, jobs.StoreApart,
}

// measureStore has the store probed while this node's requests fail, or a peer lacks the store.
// own has its problems already.
func (m *Monitor) measureStore(own *health.Condition) {
	var others []health.StoreTrial
	problems, doubt := append(m.Tiering.Problems(), m.StoreMeter.Stuck()...), false
	for _, peer := range m.Peers.Peers() {
		c, _ := m.conditionOf(peer)
		others, doubt = append(others, c.StoreTrials...), doubt || c.StoreAccess == health.StoreLacking
	}
	trials, worse := m.CompareStore(problems, others)
	own.StoreTrials = trials
	failing := slices.ContainsFunc(storeFailures, func(k *jobs.Kind) bool { return has(*own, k) })
	own.StoreAccess = m.ProbeStore(doubt || failing || len(trials) > 0)
	if worse || has(*own, jobs.StoreMinority) {
		own.StoreAccess = health.StoreLacking
	}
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
