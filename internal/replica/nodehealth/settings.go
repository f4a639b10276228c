package nodehealth

import (
	"time"

	"github.com/raftsman/raftsman/internal/cluster"
)

// compareSettings tells the replicas of the newest configuration change that a peer knows. It reports
// outdated only once that has lasted, because nodes receive a change at different times.
func (m *Monitor) compareSettings(now time.Time) (own cluster.Stamp, outdated bool) {
	var newest cluster.Stamp
	reports := m.slow.conditions(now)
	isolated := len(reports) == 0 && !m.Store.Connected() && len(m.Peers.Peers()) > 0
	for _, c := range reports {
		if newest.Before(c.Settings) {
			newest = c.Settings
		}
	}
	if own, outdated = m.Replicas.CompareSettings(newest, isolated); !outdated || m.condition.settingsCurrent.IsZero() {
		m.condition.settingsCurrent = now
	}
	return own, now.Sub(m.condition.settingsCurrent) > lostAfter
}
